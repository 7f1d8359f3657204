package main

import (
	"context"
	"fmt"
	"math"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"strings"
	"time"
)

// printf writes a line of the report, which is Markdown.
func (b *bench) printf(format string, args ...any) {
	_, _ = fmt.Fprintf(b.out, format+"\n", args...)
}

// progress prints a status message to standard error, outside the report.
func progress(format string, args ...any) {
	fmt.Fprintf(os.Stderr, time.Now().Format(time.TimeOnly)+" "+format+"\n", args...)
}

// table prints a table header.
func (b *bench) table(columns ...string) {
	b.printf("\n| %s |\n|%s", strings.Join(columns, " | "), strings.Repeat("---|", len(columns)))
}

// row prints a table row. It formats numbers, and shows empty cells as a dash.
func (b *bench) row(cells ...any) {
	texts := make([]string, len(cells))
	for i, cell := range cells {
		texts[i] = fmt.Sprint(cell)
		if texts[i] == "" {
			texts[i] = "–"
		}
		switch x := cell.(type) {
		case float64:
			texts[i] = formatNumber(x)
		case int:
			texts[i] = thousands(x)
		}
	}
	b.printf("| %s |", strings.Join(texts, " | "))
}

// formatNumber formats a measurement with about three significant digits.
func formatNumber(x float64) string {
	switch size := math.Abs(x); {
	case math.IsNaN(x), math.IsInf(x, 0):
		return "–"
	case size >= 100 || (x == math.Trunc(x) && size < 10):
		return thousands(int(math.Round(x)))
	case size >= 10:
		return strconv.FormatFloat(x, 'f', 1, 64)
	case size >= 0.1:
		return strconv.FormatFloat(x, 'f', 2, 64)
	default:
		return strconv.FormatFloat(x, 'f', 3, 64)
	}
}

func thousands(n int) string {
	switch {
	case n < 0:
		return "-" + thousands(-n)
	case n < 1000:
		return strconv.Itoa(n)
	default:
		return fmt.Sprintf("%s,%03d", thousands(n/1000), n%1000)
	}
}

// atMost formats x with its goal, and highlights it if x exceeds the goal.
func atMost(x, goal float64) string { return formatWithGoal(x, "≤", goal, x <= goal) }

// atLeast is like atMost, for values where higher is better.
func atLeast(x, goal float64) string { return formatWithGoal(x, "≥", goal, x >= goal) }

func formatWithGoal(x float64, sign string, goal float64, met bool) string {
	limit := formatNumber(goal)
	if strings.Contains(limit, ".") {
		limit = strings.TrimSuffix(strings.TrimRight(limit, "0"), ".")
	}
	if met {
		return fmt.Sprintf("%s (%s %s)", formatNumber(x), sign, limit)
	}
	return fmt.Sprintf("**%s (missed: %s %s)**", formatNumber(x), sign, limit)
}

// describeRun returns the date, duration, version and machine of the run.
func (b *bench) describeRun(ctx context.Context, took time.Duration) string {
	return fmt.Sprintf("Measured on %s in %.0f minutes, with `%s`, on %s with %d cores, which the load generator shares.",
		time.Now().Format(time.DateOnly), took.Minutes(), versionOf(ctx, b.pharos), runtime.GOOS, runtime.NumCPU())
}

// versionOf returns the version of a Pharos binary, or an empty string if it does not run.
func versionOf(ctx context.Context, binary string) string {
	version, _ := exec.CommandContext(ctx, binary, "version").Output() // the benchmarks already report a broken binary
	first, _, _ := strings.Cut(string(version), "\n")
	return first
}

// saveReport writes the results so far to the -report file, if there is one.
func (b *bench) saveReport(about, results string) error {
	if b.report == "" {
		return nil
	}
	if err := os.WriteFile(b.report, []byte("# Benchmark report\n\n"+about+"\n"+results), 0o600); err != nil {
		return fmt.Errorf("write report: %w", err)
	}
	return nil
}
