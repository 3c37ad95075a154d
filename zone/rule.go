package zone

// Phase names a point in the handling of an HTTP request at which a ruleset runs. The order of
// [Phases] is the order of execution.
type Phase string

// Phases, in execution order.
const (
	PhaseRedirect          Phase = "redirect"
	PhaseTransformRequest  Phase = "transform_request"
	PhaseCustom            Phase = "custom"
	PhaseRatelimit         Phase = "ratelimit"
	PhaseCache             Phase = "cache"
	PhaseOrigin            Phase = "origin"
	PhaseFunction          Phase = "function"
	PhaseTransformResponse Phase = "transform_response"
)

// Action is what a matching rule does. Which actions a phase allows is documented on
// [Rule.Normalize].
type Action string

// Rule actions.
const (
	ActionRedirect     Action = "redirect"
	ActionRewrite      Action = "rewrite"
	ActionSetHeader    Action = "set_header"
	ActionRemoveHeader Action = "remove_header"
	ActionBlock        Action = "block"
	ActionAllow        Action = "allow"
	ActionSkip         Action = "skip"
	ActionLog          Action = "log"
	ActionRateLimit    Action = "rate_limit"
	ActionCache        Action = "cache"
	ActionRoute        Action = "route"
	ActionFunction     Action = "function"
	ActionForwardAuth  Action = "forward_auth"
)

// Rule performs an action on requests that match an expression. The rules of a phase run in order.
type Rule struct {
	// Description is a free-form note. It is saved but omitted from snapshots.
	Description string `json:"description,omitempty"`
	// Expression is a boolean CEL expression, normalised by formatting its syntax tree. It must not
	// be empty; use "true" to match every request.
	Expression string     `json:"expression"`
	Action     Action     `json:"action"`
	Parameters Parameters `json:"parameters,omitzero"`
	// Enabled defaults to true. Disabled rules are saved but omitted from snapshots.
	Enabled *bool `json:"enabled,omitempty"`
}

// Parameters holds the parameters of all actions. Setting one that the action does not use, or
// omitting a required one, is an error.
type Parameters struct {
	// Status is the response status. For redirect it is 301, 302 (default), 303, 307 or 308. For
	// block (default 403) and rate_limit (default 429) it is 400 to 599.
	Status int `json:"status,omitzero"`
	// Body and ContentType define the response for block and rate_limit. Body is at most 64 KiB.
	// ContentType defaults to text/plain; charset=utf-8.
	Body        string `json:"body,omitempty"`
	ContentType string `json:"content_type,omitempty"`
	// Location is the redirect destination: an absolute URL or an absolute path.
	Location string `json:"location,omitempty"`
	// PreserveQuery appends the request's query to Location.
	PreserveQuery bool `json:"preserve_query,omitzero"`
	// Path and Query are the replacement values for rewrite.
	Path  string  `json:"path,omitempty"`
	Query *string `json:"query,omitzero"`
	// Name and Value specify the header for set_header. remove_header uses only Name.
	Name  string `json:"name,omitempty"`
	Value string `json:"value,omitempty"`
	// Phases lists the phases to skip. If empty, the rest of the current phase is skipped.
	Phases []Phase `json:"phases,omitempty"`
	// Key, Period and Limit configure rate_limit, which allows Limit requests per Period for each
	// key. Key is a CEL string expression and defaults to the client address. Period is in whole
	// seconds.
	Key    string   `json:"key,omitempty"`
	Period Duration `json:"period,omitzero"`
	Limit  uint32   `json:"limit,omitzero"`
	// TTL, StaleWhileRevalidate, StaleIfError and Bypass configure the cache action.
	TTL                  Duration `json:"ttl,omitzero"`
	StaleWhileRevalidate Duration `json:"stale_while_revalidate,omitzero"`
	StaleIfError         Duration `json:"stale_if_error,omitzero"`
	Bypass               bool     `json:"bypass,omitzero"`
	// Pool names the pool in this zone that the route action selects.
	Pool string `json:"pool,omitempty"`
	// Function names the function in this zone that the function action calls.
	Function string `json:"function,omitempty"`
	// These CEL string expressions compute Location, Path, Query and Value for each request. Each
	// excludes its literal counterpart.
	LocationExpression string `json:"location_expression,omitempty"`
	PathExpression     string `json:"path_expression,omitempty"`
	QueryExpression    string `json:"query_expression,omitempty"`
	ValueExpression    string `json:"value_expression,omitempty"`
	// AllowedHosts lists the hosts that LocationExpression may lead to, besides those in the zone and
	// those in the expression's literal URLs. A leading "*." matches any subdomain.
	AllowedHosts []string `json:"allowed_hosts,omitempty"`
	// CopyHeaders lists the headers that forward_auth copies from the service's response to the
	// request. The service is at Path in Pool. If it returns 401, the client is redirected to
	// Location, if set.
	CopyHeaders []string `json:"copy_headers,omitempty"`
	// Always applies a header rule of the transform_response phase to the node's own redirects and
	// errors too.
	Always bool `json:"always,omitzero" doc:"Whether a response header rule also applies to the node's own redirects and errors."`
}
