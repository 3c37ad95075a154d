// Package disk describes the file system that holds a path.
package disk
