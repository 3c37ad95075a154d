package api

import (
	"bytes"
	"encoding/json/jsontext"
	"encoding/json/v2"
)

// packedList holds one JSON value on each line, and encodes as an array.
type packedList struct{ packedText }

func (p *packedList) add(v any) error {
	if err := json.MarshalWrite(p, v, responseJSON); err != nil {
		return err
	}
	_, err := p.Write([]byte{'\n'})
	return err
}

func (p *packedList) MarshalJSONTo(enc *jsontext.Encoder) error {
	if err := enc.WriteToken(jsontext.BeginArray); err != nil {
		return err
	}
	err := p.eachBlock(func(text []byte) error {
		for value := range bytes.Lines(text) {
			if err := enc.WriteValue(value); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	return enc.WriteToken(jsontext.EndArray)
}
