//go:build !linux

package sessionfile

import "errors"

// Directory returns "", because only Linux has session files.
func Directory() string { return "" }

// Create always fails.
func Create(string) (remove func(), err error) { return nil, errors.ErrUnsupported }
