package naming

// QueueRecentBeats does what follows a member's return, and returns the number of queued heartbeats.
func QueueRecentBeats(s *Service) (queued int) {
	s.eachEphemeral(func(reg *registration) {
		s.replicas.queueRecentBeat(reg)
		queued += oneIf(reg.forwardPending.Load())
	})
	return queued
}
