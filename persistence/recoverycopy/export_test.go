package recoverycopy

import "context"

// RepeatHeartbeat exports repeatHeartbeat.
func RepeatHeartbeat(ctx context.Context, c *Copy) bool {
	return c.steady != nil && c.repeatHeartbeat(ctx, c.steady)
}
