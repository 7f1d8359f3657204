package h2grpc

import (
	"encoding/binary"
	"errors"

	"golang.org/x/net/http2"
)

// This file handles received frames. All its methods run on the reader, with Conn.mu held. An error
// closes the connection.

// handleFrame returns the frame's stream if it must now be admitted or served.
func (c *Conn) handleFrame(frame http2.Frame) (ready *Stream, err error) {
	if !c.started {
		if f, ok := frame.(*http2.SettingsFrame); !ok || f.IsAck() {
			return nil, protocolError("the first frame must be SETTINGS")
		}
		c.started = true
		if err := c.socket.ClearReadDeadline(); err != nil {
			return nil, err
		}
	}
	switch f := frame.(type) {
	case *http2.MetaHeadersFrame:
		return c.handleHeaders(f)
	case *http2.DataFrame:
		return c.handleData(f)
	case *http2.SettingsFrame:
		err = c.handleSettings(f)
	case *http2.PingFrame:
		err = c.handlePing(f)
	case *http2.WindowUpdateFrame:
		err = c.handleWindowUpdate(f)
	case *http2.RSTStreamFrame:
		err = c.handleReset(f)
	case *http2.PriorityFrame:
		if f.StreamDep == f.StreamID {
			err = protocolError("a stream cannot depend on itself")
		}
	case *http2.PushPromiseFrame:
		err = protocolError("a client cannot push")
	default: // Unknown frames are ignored. After GOAWAY, the client closes the connection itself.
	}
	if err != nil {
		return nil, err
	}
	return nil, c.abuse.charge(c.lastRead)
}

// handleMalformed handles an error from the framer. It resets the stream if the error affects only
// that stream.
func (c *Conn) handleMalformed(header http2.FrameHeader, err error) error {
	e, ok := errors.AsType[http2.StreamError](err)
	switch {
	case !ok:
		return err
	case !c.started, header.Type == http2.FrameHeaders && e.Cause == nil:
		// Either the first frame is malformed, or the HPACK decoder has missed a header block and is out
		// of step with the client.
		return http2.ConnectionError(e.Code)
	case header.Type == http2.FrameHeaders && c.streams[e.StreamID] == nil:
		if err := c.claimStreamID(e.StreamID); err != nil {
			return err
		}
	case c.isIdle(e.StreamID):
		return errIdleStream
	}
	return c.rejectStream(e.StreamID, e.Code)
}

var errIdleStream = protocolError("frame for a stream that was never opened")

// isIdle reports whether the client has not opened the stream yet.
func (c *Conn) isIdle(id uint32) bool { return id > c.lastStreamID || id%2 == 0 }

// claimStreamID records that the client has opened a stream.
func (c *Conn) claimStreamID(id uint32) error {
	if id <= c.lastStreamID || id%2 == 0 {
		return protocolError("stream IDs must be odd and increasing")
	}
	c.lastStreamID = id
	return nil
}

// rejectStream resets a stream because of something that the client sent.
func (c *Conn) rejectStream(id uint32, code http2.ErrCode) error {
	c.resetStream(id, code)
	return c.abuse.charge(c.lastRead)
}

func (c *Conn) handleData(f *http2.DataFrame) (*Stream, error) {
	if c.isIdle(f.StreamID) {
		return nil, errIdleStream
	}
	// The connection's window never runs out, so a waiting stream blocks no other stream.
	c.unrefunded += int(f.Length)
	if c.unrefunded >= receiveWindow/4 {
		c.out.refund(0, &c.unrefunded)
	}
	s := c.streams[f.StreamID]
	switch {
	case s == nil && f.StreamID <= c.lastResetID: // the client may not have seen the reset yet
		if f.Length >= minDiscardedData {
			return nil, nil
		}
		return nil, c.abuse.charge(c.lastRead)
	case s == nil, s.requestEnded:
		return nil, c.rejectStream(f.StreamID, http2.ErrCodeStreamClosed)
	}
	data := f.Data()
	s.bodyLength += int64(len(data))
	discard := s.status != nil || s.kind == plainHTTP
	if !discard {
		s.requestClaim.Progress(len(data))
		if failure := s.assemble(data); failure != nil {
			s.end(failure)
		}
	}
	if discard || (len(data) == 0 && !f.StreamEnded()) {
		if err := c.abuse.charge(c.lastRead); err != nil {
			return nil, err
		}
	}
	if f.StreamEnded() {
		return c.endRequest(s)
	}
	if mustAdmit := s.refundWindow(int(f.Length)); mustAdmit || len(c.input.messages) > 0 {
		return s, nil
	}
	return nil, nil
}

// refundWindow returns n received bytes to the stream's window, in batches. It withholds them from
// a large unary request that has no memory yet, and returns true if that memory must now be reserved.
func (s *Stream) refundWindow(n int) (mustAdmit bool) {
	s.unrefunded += n
	switch {
	case s.wide && s.unrefunded < receiveWindow/4, s.unrefunded < smallMessage/2:
		// The batch is too small for a window update.
	case !s.wide && s.kind != unary: // only a unary request is held back until it has memory
		s.widenWindow()
	case !s.wide && s.isOpen() && s.prefixLen == prefixSize && binary.BigEndian.Uint32(s.prefix[1:]) > smallMessage:
		// The prefix announces a large request. If it already has a claim, the grant widens the window.
		return s.requestClaim == nil
	default:
		s.conn.out.refund(s.id, &s.unrefunded)
	}
	return false
}

// widenWindow raises the stream's window to receiveWindow.
func (s *Stream) widenWindow() {
	s.wide = true
	s.unrefunded += receiveWindow - smallMessage
	s.conn.out.refund(s.id, &s.unrefunded)
}

// endRequest handles the end of the client's side of a stream. It returns s if s must now be served.
func (c *Conn) endRequest(s *Stream) (ready *Stream, err error) {
	s.requestEnded = true
	switch {
	case s.contentLength >= 0 && s.contentLength != s.bodyLength:
		c.input.dropMessages()
		return nil, c.rejectStream(s.id, http2.ErrCodeProtocol)
	case s.kind == plainHTTP:
		s.enqueue([]byte(notGRPCBody))
		s.end(statusNotGRPC)
	case s.prefixLen > 0:
		s.end(internalStatus("the stream ended in the middle of a message"))
	case s.kind == unary && s.request.data == nil:
		s.end(internalStatus("the call has no request message"))
	}
	switch {
	case s.kind == bidirectional:
		return s, c.abuse.charge(c.lastRead)
	case s.status != nil: // the call has already failed
		return nil, c.abuse.charge(c.lastRead)
	}
	// The request of a unary call is complete.
	if s.admitted {
		s.requestClaim.Watch(false) // the transfer is over, so it can no longer stall
	} else { // the client has not waited for its window, so Stream.content waits instead
		s.requestClaim.Release()
	}
	if c.responseBytes >= congestedBytes {
		s.estimate = max(smallMessage, c.Memory.lastResponse)
	}
	s.running = true
	c.inline = s
	return s, nil
}

func (c *Conn) handleSettings(f *http2.SettingsFrame) error {
	const maxSettings = 100 // the same limit as in net/http
	if f.IsAck() {
		return nil
	}
	if f.NumSettings() > maxSettings {
		return protocolError("too many settings")
	}
	window := c.initialWindow
	for i := range f.NumSettings() {
		setting := f.Setting(i)
		if err := setting.Valid(); err != nil {
			return err
		}
		switch setting.ID {
		case http2.SettingInitialWindowSize:
			window = int64(setting.Val)
		case http2.SettingHeaderTableSize:
			c.out.shrinkTable = true
		default: // the other settings are ignored
		}
	}
	for _, s := range c.streams {
		s.window += window - c.initialWindow
		if s.window > maxWindow {
			return errWindowOverflow
		}
	}
	c.initialWindow = window
	c.out.writeFrame(http2.FrameSettings, http2.FlagSettingsAck, nil)
	return nil
}

func (c *Conn) handlePing(f *http2.PingFrame) error {
	if f.IsAck() {
		return nil
	}
	c.out.writeFrame(http2.FramePing, http2.FlagPingAck, f.Data[:])
	return c.abuse.recordPing(c.lastRead, c.config.MinPingInterval)
}

func (c *Conn) handleWindowUpdate(f *http2.WindowUpdateFrame) error {
	switch s := c.streams[f.StreamID]; {
	case f.StreamID == 0:
		c.window += int64(f.Increment)
		if c.window > maxWindow {
			return errWindowOverflow
		}
	case c.isIdle(f.StreamID):
		return errIdleStream
	case s != nil:
		s.window += int64(f.Increment)
		if s.window > maxWindow {
			c.resetStream(s.id, http2.ErrCodeFlowControl)
		}
	}
	return nil
}

func (c *Conn) handleReset(f *http2.RSTStreamFrame) error {
	if c.isIdle(f.StreamID) {
		return errIdleStream
	}
	if s := c.streams[f.StreamID]; s != nil {
		s.close()
	}
	return nil
}
