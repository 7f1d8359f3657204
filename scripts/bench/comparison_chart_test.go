package main

import (
	"encoding/xml"
	"slices"
	"testing"
)

func TestComparisonChart(t *testing.T) {
	r := resultRow{nacos: nacosOutcome{unstable: true}}
	r.results[kindPharos].add(serverCPU, 25)
	var chart comparisonChart
	chart.add(sectionHTTP, "Pharos alone", &r, serverCPU)
	r.results[kindNacos].add(serverCPU, 100)
	chart.add(sectionGRPC, "Read & listen", &r, serverCPU)

	var svg struct {
		Panels []struct {
			Texts []string `xml:"text"`
			Bars  []struct {
				Width float64 `xml:"width,attr"`
			} `xml:"rect"`
		} `xml:"g"`
	}
	if err := xml.Unmarshal([]byte(chart.svg()), &svg); err != nil || len(svg.Panels) != 1 {
		t.Fatalf("got %d panels and the error %v, want one panel", len(svg.Panels), err)
	}
	p := svg.Panels[0]
	if want := []string{"Read & listen", "Pharos", "25.0", "Nacos", "100†"}; !slices.Equal(p.Texts, want) {
		t.Errorf("got the labels %q, want %q", p.Texts, want)
	}
	if len(p.Bars) != 2 || p.Bars[0].Width != barWidth/4 || p.Bars[1].Width != barWidth {
		t.Errorf("got the bars %v, want the widths %d and %d", p.Bars, barWidth/4, barWidth)
	}
}
