package parent

import "syscall"

// process is a handle to the parent. Windows keeps reporting the ID of a parent that has exited.
type process syscall.Handle

func open() (process, error) {
	handle, err := syscall.OpenProcess(syscall.SYNCHRONIZE, false, uint32(syscall.Getppid()))
	return process(handle), err
}

func (p process) hasExited() bool {
	event, err := syscall.WaitForSingleObject(syscall.Handle(p), 0)
	return err != nil || event != syscall.WAIT_TIMEOUT
}

func (p process) release() { _ = syscall.CloseHandle(syscall.Handle(p)) }
