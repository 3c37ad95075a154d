package memory

import "io"

// Meter returns a reader that grows r by cost for each of the first limit bytes that it reads from
// in. It fails with the errors of Grow.
func (r *Reservation) Meter(in io.Reader, cost, limit int64) io.Reader {
	return &meter{in, r, cost, limit}
}

type meter struct {
	in          io.Reader
	reservation *Reservation
	cost, left  int64
}

func (m *meter) Read(p []byte) (int, error) {
	n, err := m.in.Read(p)
	counted := min(int64(n), m.left)
	m.left -= counted
	if err := m.reservation.Grow(counted * m.cost); err != nil {
		return 0, err
	}
	return n, err
}
