package postgres

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"

	"github.com/pharos-registry/pharos/test/wait"
)

// Cluster is a data directory of PostgreSQL and its process, on loopback.
type Cluster struct {
	Dir  string // empty at first; every user must be able to reach it, as PostgreSQL does not run as root
	Port int

	cmd  *exec.Cmd
	done chan struct{} // closed when the process has been waited for
}

var errMissing = errors.New("PostgreSQL (apt-get install postgresql)")

// programs returns the folder of the server's programs, which Debian keeps outside the PATH.
func programs() (string, error) {
	found, _ := filepath.Glob("/usr/lib/postgresql/*/bin/initdb") // the pattern is sound
	if len(found) > 0 {
		return filepath.Dir(found[len(found)-1]), nil
	}
	path, err := exec.LookPath("initdb")
	if err != nil {
		return "", errMissing
	}
	path, err = filepath.EvalSymlinks(path)
	return filepath.Dir(path), err
}

func (c *Cluster) command(ctx context.Context, program string, args ...string) (*exec.Cmd, error) {
	dir, err := programs()
	if err != nil {
		return nil, err
	}
	cmd := exec.CommandContext(ctx, filepath.Join(dir, program), append(args, "-D", filepath.Join(c.Dir, "data"))...)
	cmd.Dir, cmd.Env = c.Dir, []string{"LC_ALL=C"}
	return cmd, unprivileged(cmd)
}

func (c *Cluster) fill(ctx context.Context, program string, args ...string) error {
	cmd, err := c.command(ctx, program, append(args, "--no-sync", "-U", "postgres")...)
	if err != nil {
		return err
	}
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", program, err, out)
	}
	return nil
}

// Create makes the data directory; options are those of initdb. Logins over TCP need a password.
func (c *Cluster) Create(ctx context.Context, options ...string) error {
	return c.fill(ctx, "initdb", append(options, "--encoding=UTF8", "--auth-local=trust", "--auth-host=scram-sha-256")...)
}

// Start runs the server with settings such as "fsync=off", and returns when it answers.
func (c *Cluster) Start(ctx context.Context, settings ...string) error {
	args := []string{"-h", "127.0.0.1", "-p", strconv.Itoa(c.Port), "-k", c.Dir}
	for _, s := range settings {
		args = append(args, "-c", s)
	}
	cmd, err := c.command(context.WithoutCancel(ctx), "postgres", args...)
	if err != nil {
		return err
	}
	log, err := os.Create(filepath.Join(c.Dir, "log"))
	if err != nil {
		return err
	}
	cmd.Stderr = log
	if err := errors.Join(cmd.Start(), log.Close()); err != nil {
		return err
	}
	done := make(chan struct{})
	go func() {
		_ = cmd.Wait() // the log says how it ended
		close(done)
	}()
	c.cmd, c.done = cmd, done
	var ended error
	err = wait.Poll(ctx, func() error {
		select {
		case <-done:
			ended = errors.New("it has ended")
			return nil
		default:
			return c.Run(ctx, "SELECT 1")
		}
	})
	if err = errors.Join(err, ended); err != nil {
		c.Crash()
		text, _ := os.ReadFile(log.Name())
		return fmt.Errorf("postgres does not answer: %w\n%s", err, text)
	}
	return nil
}

// PID is the id of the process that starts all others.
func (c *Cluster) PID() int { return c.cmd.Process.Pid }

// Crash ends all processes at once and without a checkpoint, so that the next start has to recover.
// A kill -9 would leave the children behind for a while, and shared memory for good.
func (c *Cluster) Crash() {
	if c.cmd != nil {
		_ = c.cmd.Process.Signal(syscall.SIGQUIT) // it may have ended
		<-c.done
	}
}

// Run runs statements as the superuser, each in a transaction of its own.
func (c *Cluster) Run(ctx context.Context, statements ...string) error {
	db, err := sql.Open("pgx", fmt.Sprintf("host='%s' port=%d user=postgres dbname=postgres sslmode=disable", c.Dir, c.Port))
	if err != nil {
		return err
	}
	defer func() { _ = db.Close() }()
	for _, s := range statements {
		if _, err := db.ExecContext(ctx, s); err != nil {
			return fmt.Errorf("%s: %w", s, err)
		}
	}
	return nil
}
