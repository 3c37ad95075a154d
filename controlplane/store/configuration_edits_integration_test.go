//go:build integration

package store_test

import "testing"

func TestIntegrationEditOutlastsLaterEditsAndATrim(t *testing.T) {
	t.Parallel()
	s := newSavedZones(t)
	slow, err := s.raw.BeginTx(t.Context(), nil)
	s.must(err)
	_, err = slow.ExecContext(t.Context(), renaming("a", "x"))
	s.must(err)

	s.exec(renaming("b", "y"))
	s.overflow()
	s.trim(s.db)
	s.want("a y c")
	s.must(slow.Commit())
	s.want("x y c")
}
