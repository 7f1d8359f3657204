package main

import (
	"fmt"
	"html"
	"math"
	"os"
	"path/filepath"
	"strings"
)

// growthChartFile is the chart's file name. The chart shows no goals, so it can be copied to docs/images.
const growthChartFile = "growth.svg"

// Chart layout. Sizes are in pixels.
const (
	plotsInRow            = 7
	cellWidth, cellHeight = 126, 106
	plotWidth, plotHeight = 108, 52
	headingHeight         = 30
)

// chartTextStyle uses a color that is legible on both white and black, because an image cannot detect
// the page's theme.
const chartTextStyle = `text{font:11px system-ui,sans-serif;fill:#7d8590}.head{font-size:13px;font-weight:600}`

// growthStyle is legible on both white and black too.
const growthStyle = `<style>` + chartTextStyle +
	`path{fill:none;stroke-linecap:round;stroke-linejoin:round}.grid{stroke:#7d8590;opacity:.25}.answer{stroke:#7d8590;stroke-dasharray:2 4;stroke-width:1.5}` +
	`path.cost{stroke:#2f81f7;stroke-width:2}text.cost{fill:#2f81f7}</style>`

// drawGrowth writes the chart into the directory of the -report file, if there is one, and links to it.
func (b *bench) drawGrowth(bands []axisResult) error {
	if b.report == "" {
		return nil
	}
	path := filepath.Join(filepath.Dir(b.report), growthChartFile)
	if err := os.WriteFile(path, []byte(growthSVG(bands)), 0o644); err != nil {
		return fmt.Errorf("write the growth chart: %w", err)
	}
	b.printf("\n![Growth in the cost of each operation, compared with the size of its response](%s)", growthChartFile)
	return nil
}

// growthSVG draws a small plot for each curve, all on the same logarithmic scales.
func growthSVG(bands []axisResult) string {
	var g strings.Builder
	g.WriteString(`<path class="cost" d="M2 12h20"/><text x="28" y="16">cost</text>` +
		`<path class="answer" d="M66 12h20"/><text x="92" y="16">response size (data size for memory and startup)</text>` +
		`<text x="420" y="16">Left to right: N, 10 N and 100 N. Grid lines: ×1, ×10 and ×100.</text>` + "\n")
	y := 20
	for _, d := range bands {
		y += headingHeight
		fmt.Fprintf(&g, `<text class="head" x="2" y="%d">%s to %s %s</text>`+"\n", y-6, thousands(d.sizes[0]), thousands(d.sizes[growthSteps-1]), html.EscapeString(d.name))
		for i := range d.curves {
			drawCurve(&g, &d.curves[i], 2+i%plotsInRow*cellWidth, y+i/plotsInRow*cellHeight)
		}
		y += (len(d.curves) + plotsInRow - 1) / plotsInRow * cellHeight
	}
	return svgDocument(y, growthStyle, g.String())
}

// svgDocument returns a chart of the standard width.
func svgDocument(height int, style, body string) string {
	return fmt.Sprintf(`<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" viewBox="0 0 %[1]d %[2]d">`+"\n%s\n%s</svg>\n",
		plotsInRow*cellWidth, height, style, body)
}

func drawCurve(g *strings.Builder, c *curve, x, y int) {
	const top, lineHeight, letters = 32, 12, 20 // plot offset below the title, and the title's line height and characters per line
	fmt.Fprintf(g, `<g transform="translate(%d %d)">`, x, y)
	first, second := c.name, ""
	if len(first) > letters {
		at := strings.LastIndexByte(first[:letters], ' ')
		first, second = first[:at], first[at+1:]
	}
	fmt.Fprintf(g, `<text y="%d">%s</text><text y="%d">%s</text>`, lineHeight, html.EscapeString(first), 2*lineHeight, html.EscapeString(second))
	height := func(factor float64) float64 { return top + plotHeight*(1-min(max(math.Log10(factor)/2, -0.15), 1.15)) }
	for _, factor := range []float64{1, 10, 100} {
		fmt.Fprintf(g, `<path class="grid" d="M0 %.0fh%d"/>`, height(factor), plotWidth)
	}
	line := func(class string, of [growthSteps]float64) {
		fmt.Fprintf(g, `<path class="%s" d="M`, class)
		for i, v := range of {
			fmt.Fprintf(g, " %d %.1f", i*plotWidth/(growthSteps-1), height(v/of[0]))
		}
		g.WriteString(`"/>`)
	}
	line("answer", c.responseSize)
	line("cost", c.cost)
	fmt.Fprintf(g, `<text class="cost" y="%d">×%s</text></g>`+"\n", top+lineHeight+2, formatNumber(c.costGrowth()))
}
