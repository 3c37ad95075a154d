//go:build !linux

package main

import (
	"errors"
	"os"
)

func openTun() (*os.File, error) { return nil, errors.ErrUnsupported }
