package sqlconn

import (
	"bytes"
	"database/sql/driver"
	"io"
)

// bufferedRows is the complete result of a statement that has ended.
type bufferedRows struct {
	columns []string
	rows    [][]driver.Value
}

// buffer reads all of rows into memory and closes it.
func buffer(rows driver.Rows) (driver.Rows, error) {
	b := &bufferedRows{columns: rows.Columns()}
	for {
		row := make([]driver.Value, len(b.columns))
		if err := rows.Next(row); err == io.EOF {
			return b, rows.Close()
		} else if err != nil {
			_ = rows.Close() // returns the same error
			return nil, err
		}
		for i, value := range row {
			if data, ok := value.([]byte); ok {
				row[i] = bytes.Clone(data) // the driver may reuse it
			}
		}
		b.rows = append(b.rows, row)
	}
}

func (b *bufferedRows) Columns() []string { return b.columns }
func (b *bufferedRows) Close() error      { return nil }

func (b *bufferedRows) Next(dest []driver.Value) error {
	if len(b.rows) == 0 {
		return io.EOF
	}
	copy(dest, b.rows[0])
	b.rows = b.rows[1:]
	return nil
}
