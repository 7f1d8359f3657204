package dns

import "testing"

func TestPageOfCards(t *testing.T) {
	if isolated(t, "curl") {
		runPage(t, "governance.md#Service cards")
	}
}

func TestPageOfDependencies(t *testing.T) {
	if isolated(t, "dig", "curl") {
		runPage(t, "governance.md#Dependencies")
	}
}
