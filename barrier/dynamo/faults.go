package dynamo

import (
	"errors"

	"github.com/aws/aws-sdk-go-v2/service/dynamodb/types"
	"github.com/aws/smithy-go"
	smithyhttp "github.com/aws/smithy-go/transport/http"
)

// fault classifies a failed request by whether it took effect and can be retried.
type fault int

const (
	noFault   fault = iota
	conflict        // not applied: a condition failed or transactions conflicted
	throttled       // not applied: the table is over capacity
	ambiguous       // may have been applied, or may still be
	fatal           // not applied, and retrying will not help
)

// judge classifies a request error.
func judge(err error) fault {
	if err == nil {
		return noFault
	}
	if canceled := new(types.TransactionCanceledException); errors.As(err, &canceled) {
		return judgeReasons(canceled.CancellationReasons)
	}
	var api smithy.APIError
	if !errors.As(err, &api) {
		return ambiguous // network error or timeout
	}
	switch api.ErrorCode() {
	case "ConditionalCheckFailedException", "TransactionConflictException":
		return conflict
	case "ProvisionedThroughputExceededException", "RequestLimitExceeded", "ThrottlingException", "ReplicatedWriteConflictException":
		return throttled
	case "TransactionInProgressException", "InternalServerError", "InternalServerErrorException", "ServiceUnavailable":
		return ambiguous
	}
	var response *smithyhttp.ResponseError
	if errors.As(err, &response) && response.HTTPStatusCode()/100 == 4 {
		return fatal
	}
	return ambiguous
}

// judgeReasons classifies a cancelled transaction, which never takes effect.
func judgeReasons(reasons []types.CancellationReason) fault {
	worst := conflict
	for _, r := range reasons {
		if r.Code == nil {
			continue
		}
		switch *r.Code {
		case "None", "ConditionalCheckFailed", "TransactionConflict":
		case "ThrottlingError", "ProvisionedThroughputExceeded":
			worst = max(worst, throttled)
		default: // ValidationError, ItemCollectionSizeLimitExceeded, AccessDenied
			worst = fatal
		}
	}
	return worst
}
