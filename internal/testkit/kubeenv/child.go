package kubeenv

import (
	"os"
	"os/exec"

	"kaas/internal/childproc"
)

// child is a server process whose output goes to a file.
type child struct {
	command *exec.Cmd
	log     string
	ended   chan struct{}
}

func spawn(program, log string, arguments ...string) (*child, error) {
	out, err := os.Create(log)
	if err != nil {
		return nil, err
	}
	defer out.Close()
	c := &child{command: exec.Command(program, arguments...), log: log, ended: make(chan struct{})}
	c.command.Stdout, c.command.Stderr = out, out
	if err := childproc.Start(c.command); err != nil {
		return nil, err
	}
	go func() {
		_ = c.command.Wait() // it ends by SIGKILL
		close(c.ended)
	}()
	return c, nil
}

// kill ends the process, if there is one, and waits for its end.
func (c *child) kill() {
	if c == nil {
		return
	}
	_ = c.command.Process.Kill() // it may have ended already
	<-c.ended
}

func (c *child) logTail() string {
	text, err := os.ReadFile(c.log)
	if err != nil {
		return err.Error()
	}
	return string(text[max(0, len(text)-8<<10):])
}
