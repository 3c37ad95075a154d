//go:build integration

package compat

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"testing"
	"time"

	"github.com/zeebo/blake3"

	"github.com/guardyn-edge/guardyn/internal/sys/wait"
)

// BenchmarkChangeCPU compares the CPU time of one changed record with that of the last release, and with
// the cryptography that the snapshot format needs for any change. The three take turns, so that a change
// in the machine's speed affects them alike. It ignores b.N.
func BenchmarkChangeCPU(b *testing.B) {
	const rounds = 30 // enough for several garbage collections
	for _, zones := range []int{10_000, 100_000} {
		b.Run(fmt.Sprint("zones=", zones), func(b *testing.B) {
			released := newCostFleet(b, lastRelease.binary(b), zones)
			f := newCostFleet(b, current(b), zones)
			floor := newFloor(f, zones)
			var old, got, least cpuTimes
			for range rounds {
				old = old.plus(released.measureChange())
				got = got.plus(f.measureChange())
				least = least.plus(floor.measure())
			}

			f.report("ns/op", 0)
			f.report("control-ms", got.control/rounds)
			f.report("control/released", got.control/old.control)
			f.report("control/floor", got.control/least.control)
			f.report("node-ms", got.node/rounds)
			f.report("node/released", got.node/old.node)
			f.report("node/floor", got.node/least.node)
			f.report("peak-MB", f.procField(f.control, "status", "VmHWM")*1024/1e6)
			f.report("node-peak-MB", f.procField(f.node, "status", "VmHWM")*1024/1e6)
		})
	}
}

// cpuTimes holds milliseconds of CPU time.
type cpuTimes struct{ control, node float64 }

func (t cpuTimes) plus(u cpuTimes) cpuTimes { return cpuTimes{t.control + u.control, t.node + u.node} }

// measureChange edits and publishes one record.
func (f *costFleet) measureChange() cpuTimes {
	control, node := f.cpu(f.control), f.cpu(f.node)
	f.edit()
	f.run(applyDirect)
	wait.Sleep(f.b.Context(), 250*time.Millisecond) // a garbage collection may still be running
	return cpuTimes{f.cpu(f.control) - control, f.cpu(f.node) - node}
}

// floor hashes and verifies as many bytes as one change does. For the control plane, it also signs them.
type floor struct {
	key               ed25519.PrivateKey
	payload, document []byte
}

// newFloor returns the floor for the live snapshot of f.
func newFloor(f *costFleet, zones int) floor {
	const documentPerZone = 800
	payloadSize := f.number(f.sql(`SELECT bytes FROM edge.snapshot WHERE activated_at IS NOT NULL`))
	return floor{
		key:     ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)),
		payload: randomBytes(int(payloadSize)),
		// On average, the content hash is reused for the first half of the document.
		document: randomBytes(zones * documentPerZone / 2),
	}
}

// randomBytes writes to its result, because untouched memory is one page that stays in the CPU's cache.
func randomBytes(n int) []byte {
	data := make([]byte, n)
	rand.Read(data)
	return data
}

func (f floor) measure() cpuTimes {
	began := time.Now()
	signature := ed25519.Sign(f.key, f.payload)
	signed := time.Now()
	sha256.Sum256(f.payload) // the ID of the next delta's dictionary
	blake3.Sum256(f.payload)
	blake3.Sum256(f.document)
	ed25519.Verify(f.key.Public().(ed25519.PublicKey), f.payload, signature)
	return cpuTimes{control: time.Since(began).Seconds() * 1000, node: time.Since(signed).Seconds() * 1000}
}
