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

// packedRecords is a JSON array of records that takes little memory. An export holds a whole zone
// until its client has read it, because a slow client must not keep a transaction open.
type packedRecords struct {
	blocks [][]byte // earlier tails, compressed
	tail   []byte   // a sequence of JSON objects
}

// with appends a record. Like append, it may reuse the memory of p.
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
