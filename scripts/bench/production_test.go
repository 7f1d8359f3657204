package main

import (
	"errors"
	"strings"
	"testing"
)

func TestProductionMix(t *testing.T) {
	const clients, instances = 64, 2000
	mix := dataset(instances / instancesPerService).productionMix(clients)
	beats := make(map[int]bool)
	for client := range clients {
		var total, grpc, publishes int
		mix.requestsOf(client, clients, instances, func(op *operation, i int) {
			total++
			if op.isGRPC() {
				grpc++
			}
			if op.durable {
				publishes++
			}
			if op.name == "beat" {
				beats[i%instances] = true
			}
		})
		if grpc*2 != total || publishes*50 != total {
			t.Fatalf("client %d sends %d gRPC requests and %d publishes among %d, want 50%% and 2%%", client, grpc, publishes, total)
		}
	}
	if len(beats) != instances {
		t.Errorf("%d of %d instances send heartbeats", len(beats), instances)
	}
}

func TestOnlyStableNacosHasFigures(t *testing.T) {
	for outcome, want := range map[nacosOutcome]bool{{}: true, {unstable: true}: false, {err: errRejected}: false} {
		var out strings.Builder
		r := resultRow{nacos: outcome}
		r.results[kindNacos].add(totalCPU, 777)
		err := (&bench{out: &out}).reportNacosCluster(&r)
		if strings.Contains(out.String(), "777") != want || !errors.Is(err, outcome.err) {
			t.Errorf("%+v: got %q and the error %v", outcome, out.String(), err)
		}
	}
}
