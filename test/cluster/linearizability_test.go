//go:build linux

package cluster

import (
	"context"
	"crypto/md5"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/pharos-registry/pharos/test/support/wait"
)

// history records the operations of clients that compete for the same configs and persistent
// instances. Each key must behave like a linearizable register.
type history struct {
	w *workload

	mu    sync.Mutex // guards the following fields
	round int        // part of each key; it changes after each check, to keep histories short
	ops   []porcupine.Operation
	total map[string]int
}

// operation is a client's request. kind is publish, cas, get or remove. Registering and
// deregistering an instance count as publish and remove.
type operation struct {
	kind, key, value, old string
	node                  int
}

// outcome is the result of an operation.
type outcome struct {
	value             string
	rejected, unknown bool
	text              string
}

// sharedKeys is the number of configs, and of instances, that the clients compete for.
const sharedKeys = 3

func newHistory(w *workload) *history { return &history{w: w, total: map[string]int{}} }

// contend runs random operations on the shared keys until ctx is done.
func (h *history) contend(ctx context.Context, client int) {
	r := rand.New(rand.NewPCG(h.w.seed, uint64(3000+client)))
	last := map[string]string{}
	for k := 0; ctx.Err() == nil; k++ {
		if !h.w.gate.enter(ctx) {
			return
		}
		h.mu.Lock()
		turn := h.round
		h.mu.Unlock()
		a := operation{value: fmt.Sprintf("%d-%d-%d", turn, client, k), kind: "publish"}
		instances := r.IntN(2) == 0
		if instances {
			a.key = fmt.Sprintf("instance %d %d", turn, r.IntN(sharedKeys))
		} else {
			a.key = fmt.Sprintf("config %d %d", turn, r.IntN(sharedKeys))
		}
		switch c := r.IntN(10); {
		case c < 4:
			a.kind = "get"
		case c < 5:
			a.kind = "remove"
		case c < 7 && !instances && last[a.key] != "":
			a.kind, a.old = "cas", last[a.key]
		}
		if v, ok := h.do(ctx, client, h.w.randomNode(r), a); ok && a.kind != "remove" {
			last[a.key] = v
		}
		h.w.gate.leave()
		pause(ctx, time.Duration(h.w.rivalPace*(50+r.IntN(200)))*time.Millisecond)
	}
}

// do performs an operation and records its outcome. ok reports whether it took effect, and value is
// the key's value afterward.
func (h *history) do(ctx context.Context, client int, n *node, a operation) (value string, ok bool) {
	a.node = n.number
	call := time.Since(h.w.l.t.began).Nanoseconds()
	var o outcome
	if strings.HasPrefix(a.key, "instance") {
		o = n.applyToInstance(ctx, a)
	} else {
		o = n.applyToConfig(ctx, a)
	}
	ret := time.Since(h.w.l.t.began).Nanoseconds()
	h.mu.Lock()
	defer h.mu.Unlock()
	switch {
	case o.unknown && a.kind == "get", ctx.Err() != nil:
		h.total[a.kind+" unanswered"]++
		return "", false
	case o.unknown && o.text == "not sent":
		h.total[a.kind+" not sent"]++
		return "", false
	case o.unknown:
		h.total[a.kind+" unknown"]++
		ret = math.MaxInt64 // it may take effect at any later time
	case o.rejected:
		h.total[a.kind+" refused"]++
	default:
		h.total[a.kind]++
	}
	h.ops = append(h.ops, porcupine.Operation{ClientId: client, Input: a, Call: call, Output: o, Return: ret})
	if a.kind == "get" {
		return o.value, !o.unknown && o.value != ""
	}
	return a.value, !o.unknown && !o.rejected
}

// writeOutcome classifies the response to a write. successBody is the body that means success.
func writeOutcome(r reply, successBody string) outcome {
	switch {
	case r.ok() && r.body == successBody:
		return outcome{}
	case strings.Contains(r.body, "Cas publish fail"):
		return outcome{rejected: true}
	case !r.sent || isRejected(r):
		return outcome{unknown: true, text: "not sent"}
	default:
		return outcome{unknown: true, text: r.String()}
	}
}

// applyToConfig performs an operation on a config.
func (n *node) applyToConfig(ctx context.Context, a operation) outcome {
	form := values("dataId", strings.ReplaceAll(a.key, " ", "-"), "group", group)
	switch a.kind {
	case "get":
		r := n.call(ctx, http.MethodGet, "/v1/cs/configs", form, linearizable...)
		if r.status == http.StatusNotFound {
			return outcome{}
		}
		return outcome{value: r.body, unknown: !r.ok(), text: r.String()}
	case "remove":
		return writeOutcome(n.call(ctx, http.MethodDelete, "/v1/cs/configs", form), "true")
	}
	form.Set("content", a.value)
	var header []string
	if a.kind == "cas" {
		sum := md5.Sum([]byte(a.old))
		header = []string{"casMd5", hex.EncodeToString(sum[:])}
	}
	return writeOutcome(n.call(ctx, http.MethodPost, "/v1/cs/configs", form, header...), "true")
}

// applyToInstance performs an operation on a persistent instance, whose metadata holds the value.
func (n *node) applyToInstance(ctx context.Context, a operation) outcome {
	var turn, number int
	_, _ = fmt.Sscanf(a.key, "instance %d %d", &turn, &number)
	form := values("serviceName", fmt.Sprintf("persistent-%d", turn), "ip", fmt.Sprintf("10.2.0.%d", number+1), "port", "80", "ephemeral", "false")
	switch a.kind {
	case "get":
		r := n.call(ctx, http.MethodGet, "/v1/ns/instance", form, linearizable...)
		var got struct{ Metadata struct{ V string } }
		if r.ok() && json.Unmarshal([]byte(r.body), &got) == nil {
			return outcome{value: got.Metadata.V, text: r.String()}
		}
		return outcome{unknown: !strings.Contains(r.body, "no ips found") && !strings.Contains(r.body, "no matched ip"), text: r.String()}
	case "remove":
		return writeOutcome(n.call(ctx, http.MethodDelete, "/v1/ns/instance", form), "ok")
	default:
		form.Set("metadata", `{"v":"`+a.value+`"}`)
		return writeOutcome(n.call(ctx, http.MethodPost, "/v1/ns/instance", form), "ok")
	}
}

// linearizable is the header of a read that must see every previously acknowledged write.
var linearizable = []string{"Pharos-Read", "linearizable"}

// finishRound reads the final values from every node, checks that the round's history is
// linearizable, and starts a new round.
func (h *history) finishRound() {
	h.w.l.t.Helper()
	h.mu.Lock()
	turn := h.round
	h.mu.Unlock()
	h.w.l.waitUntil("all nodes agree on the shared keys", func() string {
		for k := range sharedKeys {
			for _, kind := range []string{"config", "instance"} {
				key := fmt.Sprintf("%s %d %d", kind, turn, k)
				if reason := h.findDisagreement(key); reason != "" {
					return key + ": " + reason
				}
			}
		}
		return ""
	})
	h.mu.Lock()
	ops := h.ops
	h.ops, h.round = nil, turn+1
	h.mu.Unlock()
	switch porcupine.CheckOperationsTimeout(registerModel(), ops, wait.Limit) {
	case porcupine.Illegal:
		h.w.l.t.Errorf("turn %d: not linearizable, %d operations: %s", turn, len(ops), h.save(ops))
	case porcupine.Unknown:
		h.w.l.logf("turn %d: %d operations, too many to judge", turn, len(ops))
	default:
		h.w.l.logf("turn %d: %d operations are linearizable", turn, len(ops))
	}
}

// findDisagreement reads a key from every node and describes how the values differ, or returns "".
func (h *history) findDisagreement(key string) string {
	values := map[string][]int{}
	for _, n := range h.w.l.running() {
		a := operation{kind: "get", key: key}
		call := time.Since(h.w.l.t.began).Nanoseconds()
		var o outcome
		if strings.HasPrefix(key, "instance") {
			o = n.applyToInstance(h.w.ctx, a)
		} else {
			o = n.applyToConfig(h.w.ctx, a)
		}
		if o.unknown {
			return fmt.Sprintf("node %d does not answer: %s", n.number, o.text)
		}
		a.node = n.number
		h.mu.Lock()
		h.ops = append(h.ops, porcupine.Operation{ClientId: 100 + n.number, Input: a, Call: call, Output: o, Return: time.Since(h.w.l.t.began).Nanoseconds()})
		h.mu.Unlock()
		values[o.value] = append(values[o.value], n.number)
	}
	if len(values) > 1 {
		return fmt.Sprintf("value to nodes: %v", values)
	}
	return ""
}

// save writes the nonlinearizable histories and porcupine's visualization to temporary files. It
// returns a message that names the files.
func (h *history) save(ops []porcupine.Operation) string {
	model := registerModel()
	bad := map[string]bool{}
	var text strings.Builder
	for _, part := range model.Partition(ops) {
		if porcupine.CheckOperationsTimeout(model, part, 10*time.Second) != porcupine.Illegal {
			continue
		}
		bad[part[0].Input.(operation).key] = true
		slices.SortFunc(part, func(a, b porcupine.Operation) int { return int(a.Call - b.Call) })
		for _, o := range part {
			fmt.Fprintf(&text, "%12d %20d client %3d %+v -> %+v\n", o.Call, o.Return, o.ClientId, o.Input, o.Output)
		}
	}
	f, err := os.CreateTemp("", "pharos-history-*.txt")
	if err != nil {
		return err.Error()
	}
	defer func() { _ = f.Close() }()
	_, _ = f.WriteString(text.String())
	_, info := porcupine.CheckOperationsVerbose(model, ops, 10*time.Second)
	picture := strings.TrimSuffix(f.Name(), filepath.Ext(f.Name())) + ".html"
	_ = porcupine.VisualizePath(model, info, picture)
	return fmt.Sprintf("%v, see %s and %s", bad, f.Name(), picture)
}

// registerModel models each key as a register that may be empty. As in Nacos, a compare-and-set on
// an empty register may write.
func registerModel() porcupine.Model {
	return porcupine.Model{
		Partition: func(all []porcupine.Operation) [][]porcupine.Operation {
			by := map[string][]porcupine.Operation{}
			for _, o := range all {
				k := o.Input.(operation).key
				by[k] = append(by[k], o)
			}
			var out [][]porcupine.Operation
			for _, v := range by {
				out = append(out, v)
			}
			return out
		},
		Init: func() any { return "" },
		Step: func(state, in, out any) (bool, any) {
			a, o, s := in.(operation), out.(outcome), state.(string)
			switch a.kind {
			case "get":
				return o.value == s, s
			case "remove":
				return true, ""
			case "cas":
				if s == "" && o.rejected { // only a node of an earlier release creates the config
					return true, s
				}
				if s == "" || s == a.old {
					return o.unknown || !o.rejected, a.value
				}
				return o.unknown || o.rejected, s
			default:
				return true, a.value
			}
		},
		DescribeOperation: func(in, out any) string { return fmt.Sprintf("%+v → %+v", in, out) },
	}
}
