package sdk

import (
	"bufio"
	"context"
	"io"
	"net/http"
	"os"
	"os/signal"
	"syscall"
	"time"
)

const (
	// callGrace is how long running calls may take once the process was asked to stop.
	callGrace = 30 * time.Second
	// backgroundGrace is how long a plugin may then take to wind down operations that
	// are still in progress. The host kills the process sooner unless stopTimeout is raised.
	backgroundGrace = 10 * time.Second
	// orphanGrace is how long a plugin may react to SIGTERM once the host is gone.
	orphanGrace = 500 * time.Millisecond
)

// A stop is the request to end the process.
type stop struct {
	// requested receives SIGTERM, from outside or when standard input ends.
	requested chan os.Signal
	// orphaned is closed if standard input ended without the line "stop".
	orphaned chan struct{}
}

// watchHost starts to wait for SIGTERM and for the end of input. The end of input
// raises SIGTERM, so that a plugin's own handler runs in both cases. If the host is
// gone, nobody else ends the plugin's children, so the process group is killed.
func watchHost(input io.Reader) stop {
	watched := stop{make(chan os.Signal, 1), make(chan struct{})}
	signal.Notify(watched.requested, syscall.SIGTERM)
	// Without a host a log line raises SIGPIPE, which would end the process before its group.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
	go func() {
		orphaned := !endsWithStop(input)
		if orphaned {
			close(watched.orphaned)
		}
		_ = syscall.Kill(os.Getpid(), syscall.SIGTERM)
		if orphaned {
			time.Sleep(orphanGrace)
			killGroup()
		}
	}()
	return watched
}

// finish waits for running calls, and for the plugin's background work if it has any.
func (s stop) finish(server *http.Server, hasBackgroundWork func() bool) {
	ctx, cancel := context.WithTimeout(context.Background(), callGrace)
	defer cancel()
	// After the grace period the process ends whether or not calls are running.
	_ = server.Shutdown(ctx)
	if hasBackgroundWork() {
		time.Sleep(backgroundGrace)
	}
	select {
	case <-s.orphaned:
		killGroup()
	default:
	}
}

// endsWithStop reads input to its end and reports whether the last line was "stop".
func endsWithStop(input io.Reader) bool {
	lines, last := bufio.NewScanner(input), ""
	for lines.Scan() {
		last = lines.Text()
	}
	return last == "stop"
}

// killGroup ends the process and its children. A process that does not lead its group
// shares it with others, and ends only itself.
func killGroup() {
	if syscall.Getpgrp() == os.Getpid() {
		_ = syscall.Kill(-os.Getpid(), syscall.SIGKILL)
	}
	os.Exit(0)
}
