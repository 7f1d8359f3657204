package health

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net"
	"strconv"
	"strings"
	"time"
)

// maxReplyBytes limits the length of a Redis reply line.
const maxReplyBytes = 512

// maxErrorCodeBytes limits the length of a Redis error code, such as -MASTERDOWN.
const maxErrorCodeBytes = 32

// newRedisProbe returns a probe that passes if PING returns PONG. It sends AUTH first if a password
// is set.
func newRedisProbe(d *net.Dialer) Probe {
	return func(ctx context.Context, t *Target) Result { return probeRedis(ctx, d, t) }
}

func probeRedis(ctx context.Context, d *net.Dialer, t *Target) Result {
	c, err := d.DialContext(ctx, "tcp", t.Address)
	if err != nil {
		return Unreachable(err)
	}
	defer func() { _ = c.Close() }()
	stop := context.AfterFunc(ctx, func() { _ = c.Close() })
	defer stop()
	if err := c.SetDeadline(time.Now().Add(probeTimeout)); err != nil {
		return softFailure(err)
	}
	r := bufio.NewReader(io.LimitReader(c, 2*maxReplyBytes))
	if t.Pwd != "" {
		auth := []string{"AUTH", t.Pwd}
		if t.User != "" {
			auth = []string{"AUTH", t.User, t.Pwd}
		}
		if reply, err := sendRedisCommand(c, r, auth...); err != nil {
			return softFailure(err)
		} else if reply != "+OK" {
			return classifyRedisReply(reply)
		}
	}
	reply, err := sendRedisCommand(c, r, "PING")
	if err != nil {
		return softFailure(err)
	}
	if reply == "+PONG" {
		return pass()
	}
	return classifyRedisReply(reply)
}

// classifyRedisReply returns the result for an unexpected reply. Transient errors, such as a server
// that is busy or loading, are soft failures.
func classifyRedisReply(reply string) Result {
	word, _, _ := strings.Cut(reply, " ")
	err := errors.New("response is not a valid Redis reply") // never reveal the response of a non-Redis service
	if len(word) <= maxErrorCodeBytes && strings.HasPrefix(word, "-") && !strings.ContainsFunc(word[1:], isNotUpper) {
		err = errors.New("server returned Redis error " + word[1:])
	}
	switch word {
	case "-LOADING", "-BUSY", "-MASTERDOWN", "-TRYAGAIN", "-CLUSTERDOWN":
		return softFailure(err)
	default:
		return hardFailure(err)
	}
}

func isNotUpper(r rune) bool { return r < 'A' || r > 'Z' }

// sendRedisCommand sends a command and returns the first line of the reply.
func sendRedisCommand(w io.Writer, r *bufio.Reader, words ...string) (string, error) {
	b := append(strconv.AppendInt([]byte("*"), int64(len(words)), 10), "\r\n"...)
	for _, word := range words {
		b = append(strconv.AppendInt(append(b, '$'), int64(len(word)), 10), "\r\n"...)
		b = append(append(b, word...), "\r\n"...)
	}
	if _, err := w.Write(b); err != nil {
		return "", err
	}
	line, err := r.ReadSlice('\n')
	switch {
	case err != nil:
		return "", err
	case len(line) > maxReplyBytes:
		return "", errors.New("reply is too long")
	}
	return strings.TrimRight(string(line), "\r\n"), nil
}
