package message

// valueBytes is the most memory that decoding needs for one JSON value, besides its text. An empty
// object in a list of instances needs this much.
const valueBytes = 256

// DecodingCost returns an upper estimate of the memory that decoding the body needs in addition to
// its size, in bytes. It can be a hundred times that size.
func (p *Payload) DecodingCost() int {
	const maxValues = 1 << 22 // keeps the result within 32 bits
	values, quoted := 0, false
	for i := 0; i < len(p.Body) && values < maxValues; i++ {
		switch c := p.Body[i]; {
		case c == '\\':
			i++
		case c == '"':
			quoted = !quoted
		case c == ',' && !quoted:
			values++
		}
	}
	return values * valueBytes
}
