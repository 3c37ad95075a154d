//go:build !integration

package suite

const tagged = false
