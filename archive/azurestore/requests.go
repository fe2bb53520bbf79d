package azurestore

import (
	"context"
	"io"
	"io/fs"
	"sync"

	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/blob"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/bloberror"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/blockblob"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/container"
	"golang.org/x/sync/errgroup"

	"kaas/archive/httpstore"
	"kaas/internal/objstore"
)

// concurrentDeletes is how many requests one Delete has in flight.
const concurrentDeletes = 16

// Put streams one Put Blob request, which takes up to 5,000 MiB; a segment has less than 2 GiB.
// So there are no buffers for blocks, and no uncommitted blocks that a late attempt could discard.
// It has no condition, on which the retry after a lost response would fail.
func (s *store) Put(ctx context.Context, key string, body io.ReaderAt, sizeBytes int64) error {
	if _, err := s.connect(); err != nil {
		return err
	}
	sum, err := httpstore.ContentMD5(ctx, s.url, key, body, sizeBytes)
	if err != nil {
		return err
	}
	options := &blockblob.UploadOptions{TransactionalValidation: blob.TransferValidationTypeMD5(sum)}
	return s.send(ctx, objstore.OpPut, key, func(client *container.Client) error {
		content := &upload{content: io.NewSectionReader(body, 0, sizeBytes)}
		defer content.Close()
		_, err := client.NewBlockBlobClient(s.url.Prefix+key).Upload(ctx, content, options)
		return err
	})
}

// upload is the body of one attempt. net/http may go on reading a body after an early response,
// when the caller of Put has already released it. Close ends that.
type upload struct {
	mu sync.Mutex
	// +checklocks:mu
	content *io.SectionReader
	// +checklocks:mu
	closed bool
}

func (u *upload) Read(p []byte) (int, error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.closed {
		return 0, fs.ErrClosed
	}
	return u.content.Read(p)
}

func (u *upload) Seek(offset int64, whence int) (int64, error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.content.Seek(offset, whence)
}

func (u *upload) Close() error {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.closed = true
	return nil
}

func (s *store) Get(ctx context.Context, key string, at, sizeBytes int64) (io.ReadCloser, error) {
	downloader := httpstore.Downloader{
		URL: s.url, Attempts: s.limits.Attempts, EndpointSetting: s.settings.addressVariables(),
		Request: s.requestRange, Describe: s.describe,
	}
	return downloader.Get(ctx, key, at, sizeBytes)
}

func (s *store) requestRange(ctx context.Context, key string, at, sizeBytes int64) (part httpstore.Part, err error) {
	var options blob.DownloadStreamOptions
	if sizeBytes == objstore.Whole {
		options.Range = blob.HTTPRange{Offset: at}
	} else if sizeBytes > 0 {
		options.Range = blob.HTTPRange{Offset: at, Count: sizeBytes}
	}
	err = s.send(ctx, objstore.OpGet, key, func(client *container.Client) error {
		response, err := client.NewBlobClient(s.url.Prefix+key).DownloadStream(ctx, &options)
		part = httpstore.Part{Body: response.Body, Length: response.ContentLength, Range: response.ContentRange}
		return err
	})
	return part, err
}

// Delete sends a request for each key, and stops at the first failure. It leaves a blob of which
// somebody has taken a snapshot, and reports that.
func (s *store) Delete(ctx context.Context, keys []string) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(concurrentDeletes)
	for _, key := range keys {
		ended := ctx.Err() != nil
		group.Go(func() error { return s.deleteOne(ctx, key) })
		if ended { // this last call reports it
			break
		}
	}
	return group.Wait()
}

func (s *store) deleteOne(ctx context.Context, key string) error {
	return s.send(ctx, objstore.OpDelete, key, func(client *container.Client) error {
		_, err := client.NewBlobClient(s.url.Prefix+key).Delete(ctx, nil)
		if bloberror.HasCode(err, bloberror.BlobNotFound) {
			return nil
		}
		return err
	})
}
