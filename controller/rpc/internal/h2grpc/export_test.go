package h2grpc

// Usage returns what the connection is charged for: its calls, and its bytes in each direction.
func (c *Conn) Usage() (calls, requestBytes, responseBytes int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.activeCalls, c.requestBytes, c.responseBytes
}
