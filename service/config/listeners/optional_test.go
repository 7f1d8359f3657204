package listeners

import "testing"

func TestOnlySpringCloudVariantsAreOptional(t *testing.T) {
	t.Parallel()
	const java = "Nacos-Java-Client:v2.5.1"
	for _, x := range []struct {
		agent, served, missing, missingGroup string
		want                                 bool
	}{
		{java, "cart.yaml", "cart", "G", true},
		{java, "cart.yaml", "cart-prod.yaml", "G", true},
		{java, "cart-prod.yaml", "cart.yaml", "G", true},
		{"Java/1.8.0", "cart", "cart-prod.yaml", "G", true},
		{java, "cart.yaml", "Cart.yaml", "G", false},
		{java, "cart.yaml", "cart.yml", "G", false},
		{java, "cart.yaml", "cart-prod", "G", false},
		{java, "cart.yaml", "cart-prod.yaml", "H", false},
		{"Nacos-Go-Client:v2.3.5", "cart.yaml", "cart-prod.yaml", "G", false},
		{"Nacos-Go-Client:v2.3.5", "shelves.yaml", "Shelves.yml", "G", false},
	} {
		lines := []Line{
			{Agent: x.agent, Group: "G", DataID: x.served, State: Current},
			{Agent: x.agent, Group: x.missingGroup, DataID: x.missing, State: Missing},
		}
		markOptional(lines)
		if lines[1].Optional != x.want || lines[1].Troubled() == x.want {
			t.Errorf("%+v: optional is %v", x, lines[1].Optional)
		}
	}
}
