package origintest

// Record returns a FastCGI record of request 1, padded as PHP-FPM does.
func Record(kind byte, content string) string {
	padding := -len(content) & 7
	header := []byte{1, kind, 0, 1, byte(len(content) >> 8), byte(len(content)), byte(padding), 0}
	return string(header) + content + string(make([]byte, padding))
}

// Stdout returns a record with a script's output.
func Stdout(text string) string { return Record(6, text) }

// Stderr returns a record with a script's error output.
func Stderr(text string) string { return Record(7, text) }

// EndRequest is the record that completes a FastCGI response.
var EndRequest = Record(3, "\x00\x00\x00\x00\x00\x00\x00\x00")
