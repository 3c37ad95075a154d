package change

// A Note is a statement of a change's result that only its publication can make, because it needs the
// replay or both versions of a zone. Package result defines the codes.
type Note struct {
	Code    string `json:"code"`
	Zone    string `json:"zone,omitempty"`
	Subject string `json:"subject,omitempty"` // if it is narrower than the zone
	Message string `json:"message,omitempty"`
}
