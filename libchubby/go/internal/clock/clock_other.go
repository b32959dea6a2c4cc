//go:build !linux

package clock

import (
	"context"
	"time"
)

func elapsed() time.Duration { return elapsedByWall() }

// awaitAlarm returns at once, since no timer is known to run while the machine sleeps.
func awaitAlarm(context.Context, time.Duration) {}
