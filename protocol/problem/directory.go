package problem

import (
	"errors"

	"github.com/guardyn-edge/guardyn/internal/sys/staticfiles"
	"github.com/guardyn-edge/guardyn/protocol/origingrant"
)

// OfDirectory returns the code for a *staticfiles.DirectoryError.
func OfDirectory(err error) Code {
	switch {
	case errors.Is(err, staticfiles.ErrNotAllowed), errors.Is(err, staticfiles.ErrPrivate):
		return DirectoryNotAllowed
	case errors.Is(err, origingrant.ErrDirectoryDenied):
		return DirectoryNotGranted
	case errors.Is(err, origingrant.ErrDirectoryUndecided):
		return GrantsUnknown
	}
	return DirectoryUnusable
}

// OfSocket returns the code for a *staticfiles.SocketError.
func OfSocket(err error) Code {
	switch {
	case errors.Is(err, staticfiles.ErrNotAllowed), errors.Is(err, staticfiles.ErrPrivate):
		return SocketNotAllowed
	case errors.Is(err, origingrant.ErrDirectoryDenied):
		return SocketNotGranted
	case errors.Is(err, origingrant.ErrDirectoryUndecided):
		return GrantsUnknown
	case errors.Is(err, staticfiles.ErrMissing):
		return SocketMissing
	}
	return SocketUnusable
}

// NotGrantedPath returns the code for a path that its workspace may not use.
func NotGrantedPath(p origingrant.Path) Code {
	if p.Socket {
		return SocketNotGranted
	}
	return DirectoryNotGranted
}
