package controlplane_test

import (
	"os"
	"path/filepath"

	"github.com/guardyn-edge/guardyn/controlplane/store"
)

// restoreUnreachable restores the backup where a pipeline reaches it and the nodes do not. No generation
// that the nodes have seen may be signed again. The operator then restores it in the right place.
func (s *simulation) restoreUnreachable(m choice) {
	if s.backup == nil {
		return
	}
	ctx, dir := s.t.Context(), s.t.TempDir()
	lost := got(s.store.Platform(ctx))(s.t)
	backup := filepath.Join(dir, "backup")
	s.ok(os.WriteFile(backup, s.backup.file, 0o600))
	s.url = "sqlite:" + filepath.Join(dir, "restored.db")
	s.ok(store.Restore(ctx, s.url, backup))
	s.connect()
	restored := got(s.store.Platform(ctx))(s.t)
	s.stop = run(s.t, s.svc)

	i := chooseItem(m.b)
	err := s.sendSet(s.tenants[i.zone].pipeline, i, s.newValue())
	s.logf("the backup is restored out of the nodes' reach, and a pipeline sets %s: %v", i, err)
	s.pause()
	published := got(s.store.Platform(ctx))(s.t).Generation > restored.Generation
	if published && lost.Generation > restored.Generation {
		s.failf("generation %d was signed twice", restored.Generation+1)
	}
	s.restore(m)
}
