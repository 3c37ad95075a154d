package dynamo

import (
	"fmt"
	"strings"

	"github.com/aws/aws-sdk-go-v2/service/dynamodb/types"

	"github.com/guardyn-edge/guardyn/barrier"
)

// Item attribute names; see the package comment.
const (
	attrPartition   = "pk"
	attrSort        = "sk"
	attrFormat      = "format"
	attrRevision    = "rev"
	attrCause       = "cause"
	attrNonce       = "nonce"
	attrDocument    = "doc"
	attrMembers     = "members"
	attrBoot        = "boot"
	attrIncarnation = "incarnation"
	attrJoined      = "joined"
	attrHolder      = "holder"
	attrToken       = "lease_token"
	attrTTL         = "lease_ms"
	attrUpload      = "upload"
	attrChunks      = "chunks"
	attrSize        = "bytes"
	attrSince       = "since_ms"
	attrBody        = "body"
)

// Sort keys and sort key prefixes for the cohort and artefact partitions.
const (
	sortHead           = "HEAD"
	sortRoster         = "ROSTER"
	sortLease          = "LEASE"
	prefixRegistration = "REGISTRATION#"
	prefixEpoch        = "EPOCH#"
	prefixBallot       = "BALLOT#"

	prefixManifest = "MANIFEST#"
	prefixChunk    = "CHUNK#"
	prefixUpload   = "UPLOAD#"
)

// item is an item's attributes by name.
type item = map[string]types.AttributeValue

func text(s string) types.AttributeValue { return &types.AttributeValueMemberS{Value: s} }

func number(n uint64) types.AttributeValue {
	return &types.AttributeValueMemberN{Value: fmt.Sprint(n)}
}

func (s *Store) key(sort string) item {
	return item{attrPartition: text("COHORT#" + s.cohort), attrSort: text(sort)}
}

func (s *Store) artefactKey(sort string) item {
	return item{attrPartition: text("ARTEFACTS#" + s.cohort), attrSort: text(sort)}
}

// generationKey pads the generation with zeros so that keys sort numerically.
func generationKey(prefix string, generation uint64) string {
	return fmt.Sprintf("%s%020d", prefix, generation)
}

func epochSort(r barrier.Ref) string {
	return generationKey(prefixEpoch, r.Generation) + "#" + string(r.ID)
}

func ballotsOf(r barrier.Ref) string {
	return generationKey(prefixBallot, r.Generation) + "#" + string(r.ID) + "#"
}

func ballotSort(r barrier.Ref, m barrier.MemberID) string { return ballotsOf(r) + string(m) }

func registrationSort(m barrier.MemberID) string { return prefixRegistration + string(m) }

func chunkSort(upload string, n int) string { return fmt.Sprintf("%s%s#%04d", prefixChunk, upload, n) }

// condition is a DynamoDB condition expression and its values.
type condition struct {
	expression string
	values     item
}

// absent requires that the item does not exist.
var absent = condition{expression: "attribute_not_exists(" + attrPartition + ")"}

// ifEqual requires the given attribute values. Its arguments alternate between names and values.
func ifEqual(pairs ...any) condition {
	c := condition{values: item{}}
	var terms []string
	for i := 0; i < len(pairs); i += 2 {
		name, placeholder := pairs[i].(string), fmt.Sprintf(":is%d", i/2)
		terms = append(terms, name+" = "+placeholder)
		c.values[placeholder] = pairs[i+1].(types.AttributeValue)
	}
	c.expression = strings.Join(terms, " AND ")
	return c
}

// unchanged requires the item to have this nonce, or not to exist if nonce is empty.
func unchanged(nonce string) condition {
	if nonce == "" {
		return absent
	}
	return ifEqual(attrNonce, text(nonce))
}
