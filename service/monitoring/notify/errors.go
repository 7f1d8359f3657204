package notify

import (
	"errors"
	"fmt"
	"slices"
)

// ErrContent is wrapped in the error for a message that was rejected for its content or size.
// Sending the same message again cannot succeed, but other messages can.
var ErrContent = errors.New("the content of the message was not accepted")

// ErrUnconfirmed is wrapped in the error for an email that the mail server received in full, but did
// not confirm in time. The server has probably stored it, so a retry would send a duplicate (RFC 5321,
// section 4.5.3.2.6).
var ErrUnconfirmed = errors.New("the mail server did not confirm the email in time; it was probably delivered, so it is not sent again")

// Delivered reports whether a message must not be sent again after Send has returned err.
func Delivered(err error) bool {
	return err == nil || errors.Is(err, ErrPartial) || errors.Is(err, ErrUnconfirmed)
}

// RecipientError reports that a mail server did not accept some or all recipients.
type RecipientError struct {
	Deferred []string // the recipients with a temporary failure (SMTP 4xx)
	Bounced  bool     // at least one recipient was rejected permanently

	err error
}

func (e *RecipientError) Error() string { return e.err.Error() }

// Unwrap returns an error that wraps ErrPartial if other recipients received the email.
func (e *RecipientError) Unwrap() error { return e.err }

// isRateLimit reports whether an error code of a chat bot means that it has received too many messages.
func isRateLimit(kind string, code int) bool {
	return slices.Contains(map[string][]int{DingTalk: {410100, 130101}, WeCom: {45009}, Feishu: {11232, 9499}}[kind], code)
}

// chatError explains an error code of DingTalk, WeCom or Feishu.
func chatError(kind string, code int) error {
	type key struct {
		kind string
		code int
	}
	prefix, advice := fmt.Sprintf("the receiver returned error code %d; ", code), "check the URL, the secret and the bot's security settings"
	if isRateLimit(kind, code) {
		advice = "the bot's rate limit was exceeded, so wait, or give Pharos a bot of its own"
	}
	switch (key{kind, code}) {
	case key{DingTalk, 430101}, key{DingTalk, 430102}, key{DingTalk, 430103}, key{DingTalk, 430104}:
		return fmt.Errorf("%s%w because of a link or a word in it", prefix, ErrContent)
	case key{DingTalk, 460101}, key{WeCom, 40058}, key{WeCom, 45002}:
		return fmt.Errorf("%s%w because of its length", prefix, ErrContent)
	case key{DingTalk, 90030}:
		advice = "the organization's webhook quota is used up, so raise the quota or use another receiver"
	case key{DingTalk, -1}, key{WeCom, -1}:
		advice = "the chat service is temporarily busy"
	case key{Feishu, 19024}:
		advice = "add the keyword Pharos to the bot's security settings"
	}
	return safeError(prefix + advice)
}
