package api

import (
	"bytes"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"io"

	"github.com/klauspost/compress/snappy"

	"github.com/guardyn-edge/guardyn/api/client"
)

// packedBlock is the number of bytes that packedRecords compresses at once.
const packedBlock = 64 << 10

// packedRecords holds compressed records, and encodes as a JSON array. An export reads a whole zone
// before it sends any of it, so that a slow client cannot keep the database transaction open.
type packedRecords struct {
	blocks [][]byte // each is a compressed sequence of JSON objects
	tail   []byte   // the objects after those, not yet compressed
}

// with returns p with r added at the end. The result shares memory with p, so use only the result.
func (p packedRecords) with(r client.Record) (packedRecords, error) {
	tail := bytes.NewBuffer(p.tail)
	if err := json.MarshalWrite(tail, r, responseJSON); err != nil {
		return p, err
	}
	p.tail = tail.Bytes()
	if len(p.tail) >= packedBlock {
		block := snappy.Encode(nil, p.tail)
		p.blocks = append(p.blocks, bytes.Clone(block)) // without the spare capacity
		p.tail = p.tail[:0]
	}
	return p, nil
}

func (p packedRecords) MarshalJSONTo(enc *jsontext.Encoder) error {
	if err := enc.WriteToken(jsontext.BeginArray); err != nil {
		return err
	}
	for _, block := range p.blocks {
		text, err := snappy.Decode(nil, block)
		if err != nil {
			return err
		}
		if err := copyValues(enc, text); err != nil {
			return err
		}
	}
	if err := copyValues(enc, p.tail); err != nil {
		return err
	}
	return enc.WriteToken(jsontext.EndArray)
}

func copyValues(enc *jsontext.Encoder, sequence []byte) error {
	dec := jsontext.NewDecoder(bytes.NewBuffer(sequence))
	for {
		value, err := dec.ReadValue()
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
		if err := enc.WriteValue(value); err != nil {
			return err
		}
	}
}
