package middleware

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"mime/multipart"
	"net/http"
	"os"
	"strings"

	"github.com/pharos-registry/pharos/service"
)

// maxInMemoryUpload is the size above which an uploaded file is stored on disk instead of in
// memory.
const maxInMemoryUpload = 1 << 20

// maxInMemoryFiles limits the bytes in the small files of one form. No endpoint reads more than one
// file.
const maxInMemoryFiles = 4 * maxInMemoryUpload

// Upload is a file from a multipart form. It is valid only until the request completes.
type Upload struct {
	io.ReaderAt

	size     int64
	tempFile *os.File // nil if the file is in memory
}

// Size returns the file's size in bytes.
func (u *Upload) Size() int64 { return u.size }

// receiveUpload reads a file into memory or, if it is large, into a temporary file in dir. It
// unlinks the temporary file immediately where the OS allows that, so that even a crash leaves
// nothing behind.
func receiveUpload(r io.Reader, dir string) (*Upload, error) {
	head, err := io.ReadAll(io.LimitReader(r, maxInMemoryUpload+1))
	if err != nil || len(head) <= maxInMemoryUpload {
		return &Upload{ReaderAt: bytes.NewReader(head), size: int64(len(head))}, err
	}
	f, err := os.CreateTemp(dir, "upload-*")
	if err != nil {
		return nil, err
	}
	u := &Upload{ReaderAt: f, tempFile: f}
	_ = os.Remove(f.Name()) // If an open file cannot be removed, discard removes it later.
	u.size, err = io.Copy(f, io.MultiReader(bytes.NewReader(head), r))
	if err != nil {
		return nil, errors.Join(err, u.discard())
	}
	return u, nil
}

// discard closes and removes the temporary file, if any.
func (u *Upload) discard() error {
	if u.tempFile == nil {
		return nil
	}
	err := u.tempFile.Close()
	_ = os.Remove(u.tempFile.Name()) // The file is usually unlinked already.
	return err
}

// minUploadRate is the slowest accepted upload, in bytes per second. It extends the read deadline
// in proportion to the upload's size.
const minUploadRate = 512 << 10

func isMultipart(contentType string) bool {
	return strings.HasPrefix(contentType, "multipart/form-data")
}

// parseMultipart adds the fields and files of a multipart form. l.MaxUpload limits the whole
// body, and l.MaxForm limits the total size of the non-file fields.
func (p *Params) parseMultipart(r *http.Request, l *BodyLimits) error {
	tooLarge := func() error {
		return service.Errorf(service.TooLarge, "the request body is larger than %d bytes; raise pharos.limits.upload to allow larger uploads", l.MaxUpload).
			Because("upload_too_large", "limit", l.MaxUpload)
	}
	if r.ContentLength > l.MaxUpload {
		return tooLarge()
	}
	r.Body = http.MaxBytesReader(nil, r.Body, l.MaxUpload)
	m, err := r.MultipartReader()
	if err != nil {
		return service.Wrap(service.BadParam, err, "failed to read the multipart form")
	}
	for remaining := l.MaxForm; ; {
		part, err := m.NextPart()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err == nil && len(p.pairs)+len(p.files) >= MaxParams {
			return service.Errorf(service.BadParam, "a request is limited to %d parameters", MaxParams)
		}
		if err == nil {
			var n int64
			n, err = p.addPart(part, remaining, l.Dir)
			remaining -= n
		}
		_, over := errors.AsType[*http.MaxBytesError](err)
		_, known := errors.AsType[*service.Error](err)
		_, disk := errors.AsType[*fs.PathError](err)
		switch {
		case over:
			return tooLarge()
		case disk:
			return service.Wrap(service.Unavailable, err, "failed to store the uploaded file; check the free disk space on the server")
		case known:
			return err
		case err != nil:
			return service.Wrap(service.BadParam, err, "failed to read the multipart form")
		}
	}
}

// addPart adds one field or file, and returns the bytes that count toward the form limit, which is
// 0 for a file. remaining is the unused part of that limit.
func (p *Params) addPart(part *multipart.Part, remaining int64, dir string) (int64, error) {
	name := strings.Clone(part.FormName()) // It shares memory with the part's header.
	if part.FileName() != "" {
		return 0, p.addFile(name, part, dir)
	}
	remaining -= int64(len(name))
	data, err := io.ReadAll(io.LimitReader(part, remaining+1))
	if err == nil && int64(len(data)) > remaining {
		err = service.Errorf(service.TooLarge, "the form fields of the request exceed the size limit; see pharos.limits.body").Because("form_too_large")
	}
	p.pairs = append(p.pairs, param{name, string(data)})
	return int64(len(name) + len(data)), err
}

func (p *Params) addFile(name string, content io.Reader, dir string) error {
	u, err := receiveUpload(content, dir)
	if err != nil {
		return err
	}
	p.files = append(p.files, formFile{name, u})
	p.fileBytes += int64(len(name))
	if u.tempFile == nil {
		p.fileBytes += u.size
	}
	if p.fileBytes > maxInMemoryFiles {
		return service.Errorf(service.TooLarge, "the request has too many files; upload one file at a time")
	}
	return nil
}
