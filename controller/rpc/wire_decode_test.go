package rpc

import (
	"bytes"
	"encoding/json"
	"math/rand/v2"
	"reflect"
	"regexp"
	"strings"
	"testing"
)

// sampleBodies holds request bodies of each kind, as SDKs send them.
var sampleBodies = []string{
	`{"headers":{},"namespace":"public","serviceName":"s","groupName":"G","type":"registerInstance","instance":{"ip":"10.0.0.1","port":80,` +
		`"weight":1.0,"healthy":true,"enabled":true,"ephemeral":true,"clusterName":"DEFAULT","metadata":{"version":"1"},"ipDeleteTimeout":30000},"module":"naming"}`,
	`{"requestId":"7","serviceName":"s","groupName":null,"instances":[{"ip":"a","port":"80"},{"healthy":false},{}],"selector":{"a":[1,{"b":null}]}}`,
	`{"headers":{"app":"a"},"listen":true,"configListenContexts":[{"group":"G","md5":"","dataId":"d","tenant":""},{"dataId":"e"}]}`,
	`{"dataId": "d", "group": "G", "content": "a\n\u00e9\"é", "casMd5": null, "additionMap": {"type": "yaml", "tag": null}}`,
	`{"clientVersion":"v2","labels":{"module":"naming"},"abilityTable":{"lock":true},"resultCode":200,"errorCode":0}`,
	`{"lockInstance":{"key":"k","expiredTime":-1},"receivedGroupKeys":["a","b"],"initializing":false}`,
}

// compareWithStdlib returns a function that fails the test if the decoder for T disagrees with
// encoding/json, and reports whether the body was accepted.
func compareWithStdlib[T any]() func(*testing.T, []byte) bool {
	decode := newDecoder[T]()
	return func(t *testing.T, body []byte) bool {
		t.Helper()
		var got, want T
		null := bytes.HasPrefix(bytes.TrimLeft(body, " \t\r\n"), []byte("null"))
		elapsed, takes := decode(body, &got) == nil, !null && json.NewDecoder(bytes.NewReader(body)).Decode(&want) == nil
		if elapsed != takes || (elapsed && !reflect.DeepEqual(got, want)) {
			t.Fatalf("%q as %T:\n%v %+v, want\n%v %+v", body, got, elapsed, got, takes, want)
		}
		return elapsed
	}
}

var comparisons = []func(*testing.T, []byte) bool{
	compareWithStdlib[instanceRequest](), compareWithStdlib[batchRequest](), compareWithStdlib[listenRequest](), compareWithStdlib[configPublishRequest](),
	compareWithStdlib[setupRequest](), compareWithStdlib[pushAck](), compareWithStdlib[lockRequest](), compareWithStdlib[fuzzyRequest](),
}

func TestDecoderMatchesEncodingJSON(t *testing.T) {
	token := regexp.MustCompile(`"(?:[^"\\]|\\.)*"|[-\w.]+|.`)
	odd := append(strings.Fields(`null true false nul 0 01 -0 -1 1. 1e3 1e999 "" "7" "TRUE" {} [] [null] {"a":1,"a":null} { } [ ] , : " "\x" "\ud800"`+
		` "IP" "ſerviceName" "i\u0070" "port" "instance" "instances" "headers" "metadata" "healthy" "tenant" "é"`),
		"", " ", "\t", "\x00", "\"\xff\"", "\"\n\"", strings.Repeat("[", 40)+strings.Repeat("]", 40))
	random, taken, refused := rand.New(rand.NewPCG(1, 2)), 0, 0
	for range 8000 {
		tokens := token.FindAllString(sampleBodies[random.IntN(len(sampleBodies))], -1)
		for range random.IntN(3) {
			i, other := random.IntN(len(tokens)), odd[random.IntN(len(odd))]
			tokens[i] = []string{other, other, other + tokens[i], tokens[i] + other}[random.IntN(4)]
		}
		for _, compare := range comparisons {
			if compare(t, []byte(strings.Join(tokens, ""))) {
				taken++
			} else {
				refused++
			}
		}
	}
	if taken < 10_000 || refused < 10_000 {
		t.Errorf("%d bodies were taken and %d refused: too few to tell", taken, refused)
	}
}

func FuzzDecoder(f *testing.F) {
	for _, body := range sampleBodies {
		f.Add([]byte(body))
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		for _, compare := range comparisons {
			compare(t, body)
		}
	})
}

func TestTypicalBodyUsesFastPath(t *testing.T) {
	decode, body := newDecoder[instanceRequest](), []byte(sampleBodies[0])
	ours := testing.AllocsPerRun(10, func() { _ = decode(body, new(instanceRequest)) })
	library := testing.AllocsPerRun(10, func() { _ = json.Unmarshal(body, new(instanceRequest)) })
	if ours >= library {
		t.Errorf("%v allocations, and encoding/json has %v", ours, library)
	}
}

func BenchmarkDecoder(b *testing.B) {
	decode, body := newDecoder[instanceRequest](), []byte(sampleBodies[0])
	b.Run("ours", func(b *testing.B) {
		for b.Loop() {
			_ = decode(body, new(instanceRequest))
		}
	})
	b.Run("library", func(b *testing.B) {
		for b.Loop() {
			_ = json.Unmarshal(body, new(instanceRequest))
		}
	})
}
