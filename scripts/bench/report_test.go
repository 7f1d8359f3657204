package main

import (
	"os"
	"path/filepath"
	"testing"
)

func TestFormatWithGoal(t *testing.T) {
	for got, want := range map[string]string{
		atMost(0.6234, 0.7):     "0.62 (≤ 0.7)",
		atMost(1234567, 2000):   "**1,234,567 (missed: ≤ 2,000)**",
		atLeast(0.04, 10):       "**0.040 (missed: ≥ 10)**",
		atLeast(12.34, 1.0/3.0): "12.3 (≥ 0.33)",
	} {
		if got != want {
			t.Errorf("%s, want %s", got, want)
		}
	}
}

func TestSaveReport(t *testing.T) {
	b := &bench{report: filepath.Join(t.TempDir(), "report.md")}
	for _, results := range []string{"\n## ops\nan earlier, longer run\n", "\n## dns\nnew\n"} {
		if err := b.saveReport("Measured today.", results); err != nil {
			t.Fatal(err)
		}
		got, err := os.ReadFile(b.report)
		if want := "# Benchmark report\n\nMeasured today.\n" + results; string(got) != want || err != nil {
			t.Errorf("%q, %v; want %q", got, err, want)
		}
	}
	b.report = filepath.Join(t.TempDir(), "missing", "report.md")
	if err := b.saveReport("", ""); err == nil {
		t.Error("a report that could not be written returned no error")
	}
}
