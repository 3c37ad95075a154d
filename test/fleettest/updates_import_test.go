package fleettest_test

import (
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/api/client"
)

func TestImportDuringATrialKeepsAnUpdate(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startKeyedFleet(t, 1)
		zones := f.pipelines(2)
		u, other := zones[0].addKey(client.NewTSIGKey{Name: "dhcp"}), updater{pipeline: zones[1]}
		u.publish(changeSet(op("set", "host", "TXT", "replaced"), op("set", "gone", "TXT", "deleted")))
		id := other.startTrial()
		u.want("NOERROR", "delete host TXT", "add host TXT updated", "delete gone TXT", "add apart TXT kept")

		file := strings.NewReader("$TTL 300\nhost TXT imported\ngone TXT imported\n")
		result, err := u.admin.ImportZone(t.Context(), u.zone, file, client.ImportOptions{})
		f.Must(result, err)
		if result.Added != 2 || result.Removed != 0 {
			t.Errorf("got %+v", result)
		}
		other.revertTrial(id)
		elapse(untilFolded)
		f.succeeds("apply --safe --zone " + u.zone)
		u.everyNodeHas("host", "imported", "updated")
		u.everyNodeHas("gone", "imported")
		u.everyNodeHas("apart", "kept")
	})
}
