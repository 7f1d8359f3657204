package main

import (
	"cmp"
	"fmt"
	"html"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// comparisonChartFile is the chart's file name. The chart shows no goals, so it can be copied to
// docs/images.
const comparisonChartFile = "comparison.svg"

// Layout of the comparison chart. Sizes are in pixels.
const (
	panelsInRow       = 3
	panelWidth        = plotsInRow * cellWidth / panelsInRow
	barLeft, barWidth = 52, 176
	barPitch          = 15
)

// comparisonStyle is legible on both white and black, like growthStyle.
const comparisonStyle = `<style>` + chartTextStyle + `.title{font-size:12px}rect{fill:#7d8590;opacity:.6}` +
	`rect.own{fill:#2f81f7;opacity:1}text.own{fill:#2f81f7;font-weight:600}</style>`

// The sections of the comparison chart, from top to bottom.
const (
	sectionGRPC = iota
	sectionHTTP
	sectionPush
	sectionFootprint
	numSections
)

// comparisonChart collects the results of several benchmarks, by section.
type comparisonChart [numSections][]panel

// panel is one measurement, with a bar for each server.
type panel struct {
	title string
	bars  []bar
}

type bar struct {
	kind     serverKind
	value    float64
	unstable bool
}

// add adds a panel with metric q of a row, unless there is no server to compare Pharos with.
func (c *comparisonChart) add(section int, title string, r *resultRow, q metric) {
	p := panel{title: title}
	for _, kind := range []serverKind{kindPharos, kindRnacos, kindNacos} {
		if x := r.median(kind, q); !math.IsNaN(x) {
			p.bars = append(p.bars, bar{kind, x, kind == kindNacos && r.nacos.unstable})
		}
	}
	if len(p.bars) > 1 {
		c[section] = append(c[section], p)
	}
}

// drawComparison writes the chart into the directory of the -report file, and returns a Markdown
// link to it. Without a report or a panel, it does nothing.
func (b *bench) drawComparison() (string, error) {
	if b.report == "" || len(slices.Concat(b.chart[:]...)) == 0 {
		return "", nil
	}
	if err := os.WriteFile(filepath.Join(filepath.Dir(b.report), comparisonChartFile), []byte(b.chart.svg()), 0o644); err != nil {
		return "", fmt.Errorf("write the comparison chart: %w", err)
	}
	return fmt.Sprintf("\n## Chart\n\n![Pharos compared with other servers](%s)\n", comparisonChartFile), nil
}

func (c *comparisonChart) svg() string {
	headings := [numSections]string{"gRPC: CPU time per request, µs", "HTTP: CPU time per request, µs", "Time until all subscribers are notified, ms", "Startup and memory"}
	var g strings.Builder
	y, note := 0, "Shorter is better. Each group of bars has its own linear scale."
	for section, panels := range c {
		if len(panels) == 0 {
			continue
		}
		y += headingHeight
		fmt.Fprintf(&g, `<text class="head" x="2" y="%d">%s</text>`+"\n", y-10, headings[section])
		for row := range slices.Chunk(panels, panelsInRow) {
			bars := 0
			for i, p := range row {
				p.draw(&g, 2+i*panelWidth, y)
				bars = max(bars, len(p.bars))
			}
			y += (bars + 2) * barPitch
		}
	}
	if strings.Contains(g.String(), unstableMark) {
		note += " " + unstableMark + " Measured before the JVM was fully warm."
	}
	fmt.Fprintf(&g, `<text x="2" y="%d">%s</text>`+"\n", y+12, note)
	return svgDocument(y+20, comparisonStyle, g.String())
}

func (p panel) draw(g *strings.Builder, x, y int) {
	fmt.Fprintf(g, `<g transform="translate(%d %d)"><text class="title" y="11">%s</text>`, x, y, html.EscapeString(p.title))
	longest := slices.MaxFunc(p.bars, func(a, b bar) int { return cmp.Compare(a.value, b.value) }).value
	for i, b := range p.bars {
		class, top, width := "", (i+1)*barPitch+3, 1.0
		if b.kind == kindPharos {
			class = ` class="own"`
		}
		if b.value > 0 {
			width = max(barWidth*b.value/longest, 1)
		}
		fmt.Fprintf(g, `<text%s y="%d">%s</text><rect%[1]s x="%[4]d" y="%d" width="%.1f" height="11" rx="1"/><text%[1]s x="%.1[7]f" y="%[2]d">%[8]s</text>`,
			class, top+10, b.kind, barLeft, top, width, barLeft+width+5, nacosOutcome{unstable: b.unstable}.format(b.value))
	}
	g.WriteString("</g>\n")
}
