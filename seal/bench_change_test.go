package seal_test

import (
	"crypto/ed25519"
	"crypto/sha256"
	"fmt"
	"testing"

	"github.com/zeebo/blake3"

	"github.com/guardyn-edge/guardyn/seal"
	"github.com/guardyn-edge/guardyn/snapshot"
)

// BenchmarkTransfer reports what a node receives when one record changes. It ignores b.N.
func BenchmarkTransfer(b *testing.B) {
	b.Run("functions=52", func(b *testing.B) { measureTransfer(b, withModule(platform(b, 52), 1_300_000)) })
	b.Run("zones=1000000", func(b *testing.B) { measureTransfer(b, platform(b, 1_000_000)) })
}

func measureTransfer(b *testing.B, zones []snapshot.ZoneInput) {
	must := func(err error) {
		b.Helper()
		if err != nil {
			b.Fatal(err)
		}
	}
	var builder snapshot.Builder
	var sealer seal.Sealer
	k := signingKey(b)
	publish := func(zones []snapshot.ZoneInput, live *snapshot.Snapshot, version uint64) (*snapshot.Snapshot, seal.Sealed) {
		s, err := builder.Compose(snapshot.Input{Zones: zones, Now: now, Live: live}, snapshot.Sources{}).Snapshot(snapshot.Meta{Version: version})
		must(err)
		sealed, err := sealer.Seal(k, s)
		must(err)
		return s, sealed
	}
	live, held := publish(zones, nil, 1)
	next, sealed := publish(withTTL(zones, len(zones)/2, 61), live, 2)
	delta, err := seal.Encode(k, sealed.Payload, held.Payload)
	must(err)
	trusted, err := seal.Trust(k.Public())
	must(err)
	_, err = seal.DecodeCandidate(delta, sealed, held.Payload, trusted)
	must(err)
	_, preview := previewOf(b, live, next)
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(float64(len(sealed.Payload))/1000, "payload-kB")
	b.ReportMetric(float64(len(delta.Body))/1000, "delta-kB")
	b.ReportMetric(float64(len(preview))/1000, "preview-kB")
}

// BenchmarkChangeFloor measures the cryptography that the format needs for any change. The sizes are
// those of the zones in BenchmarkChangeCost. On average, half of the content hash is reused.
func BenchmarkChangeFloor(b *testing.B) {
	const payloadPerZone, documentPerZone = 146, 800
	private := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	for _, zones := range []int{10_000, 100_000} {
		payload, document := make([]byte, zones*payloadPerZone), make([]byte, zones*documentPerZone)
		signature := ed25519.Sign(private, payload)
		verifyAndHash := func() {
			ed25519.Verify(private.Public().(ed25519.PublicKey), payload, signature)
			sha256.Sum256(payload) // the ID of the next delta's dictionary
			blake3.Sum256(payload)
			blake3.Sum256(document[len(document)/2:])
		}
		b.Run(fmt.Sprintf("zones=%d/control", zones), func(b *testing.B) {
			for b.Loop() {
				ed25519.Sign(private, payload)
				verifyAndHash()
			}
		})
		b.Run(fmt.Sprintf("zones=%d/node", zones), func(b *testing.B) {
			for b.Loop() {
				verifyAndHash()
			}
		})
	}
}
