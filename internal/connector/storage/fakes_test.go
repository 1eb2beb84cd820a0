package storage

import (
	"crypto/md5"
	"encoding/json"
	"encoding/xml"
	"fmt"
	"io"
	"net/http"
	"path"
	"strconv"
	"strings"
)

// fakeS3 is the bucket klamm. It serves one request at a time.
type fakeS3 struct {
	objects map[string][]byte
	uploads map[string]*fakeUpload
	created int
}

type fakeUpload struct {
	key   string
	parts map[string][]byte // by ETag
}

func newFakeS3() http.Handler {
	return &fakeS3{objects: map[string][]byte{}, uploads: map[string]*fakeUpload{}}
}

func fakeETag(data []byte) string { return fmt.Sprintf(`"%x"`, md5.Sum(data)) }

func failS3(w http.ResponseWriter, status int, code string) {
	http.Error(w, "<Error><Code>"+code+"</Code></Error>", status)
}

func (s *fakeS3) ServeHTTP(w http.ResponseWriter, q *http.Request) {
	key, inBucket := strings.CutPrefix(q.URL.Path, "/klamm/")
	body, _ := io.ReadAll(q.Body)
	data, exists := s.objects[key]
	switch query, match := q.URL.Query(), q.Header.Get("If-Match"); {
	case !inBucket:
		failS3(w, http.StatusNotFound, "NoSuchBucket")
	case query.Has("uploads") || query.Has("uploadId"):
		s.serveUpload(w, q, key, body)
	case !exists && (q.Method != http.MethodPut || match != ""):
		failS3(w, http.StatusNotFound, "NoSuchKey")
	case q.Method != http.MethodPut:
		w.Header().Set("ETag", fakeETag(data))
		w.Header().Set("Last-Modified", "Sat, 01 Jan 2000 00:00:00 GMT")
		w.Header().Set("Content-Length", strconv.Itoa(len(data)))
		w.Write(data)
	case exists && q.Header.Get("If-None-Match") == "*" || match != "" && match != fakeETag(data):
		failS3(w, http.StatusPreconditionFailed, "PreconditionFailed")
	default:
		s.objects[key] = body
		w.Header().Set("ETag", fakeETag(body))
	}
}

func (s *fakeS3) serveUpload(w http.ResponseWriter, q *http.Request, key string, body []byte) {
	id := q.URL.Query().Get("uploadId")
	switch upload := s.uploads[id]; {
	case q.Method == http.MethodGet:
		fmt.Fprint(w, "<ListMultipartUploadsResult>")
		for id, upload := range s.uploads {
			fmt.Fprintf(w, "<Upload><UploadId>%s</UploadId><Key>", id)
			xml.EscapeText(w, []byte(upload.key))
			fmt.Fprint(w, "</Key></Upload>")
		}
		fmt.Fprint(w, "</ListMultipartUploadsResult>")
	case id == "":
		s.created++
		s.uploads[strconv.Itoa(s.created)] = &fakeUpload{key, map[string][]byte{}}
		fmt.Fprintf(w, "<InitiateMultipartUploadResult><UploadId>%d</UploadId></InitiateMultipartUploadResult>", s.created)
	case upload == nil || upload.key != key:
		failS3(w, http.StatusNotFound, "NoSuchUpload")
	case q.Method == http.MethodPut:
		upload.parts[fakeETag(body)] = body
		w.Header().Set("ETag", fakeETag(body))
	case q.Method == http.MethodPost:
		var completion struct{ Part []struct{ ETag string } }
		_ = xml.Unmarshal(body, &completion)
		s.objects[key] = nil
		for _, part := range completion.Part {
			s.objects[key] = append(s.objects[key], upload.parts[part.ETag]...)
		}
		fmt.Fprint(w, completed)
		fallthrough
	default:
		delete(s.uploads, id)
	}
}

// fakeHDFS is a name node and its data node. It has files by their paths, and no directories.
type fakeHDFS map[string][]byte

func newFakeHDFS() http.Handler { return fakeHDFS{} }

func (files fakeHDFS) ServeHTTP(w http.ResponseWriter, q *http.Request) {
	file, query := strings.TrimPrefix(q.URL.Path, "/webhdfs/v1"), q.URL.Query()
	data, exists := files[file]
	switch op := query.Get("op"); {
	case !exists && (op == "OPEN" || op == "GETFILESTATUS" || query.Has("renameoptions")):
		http.Error(w, `{"RemoteException":{"exception":"FileNotFoundException"}}`, http.StatusNotFound)
	case (op == "OPEN" || op == "CREATE") && !query.Has("datanode"):
		http.Redirect(w, q, q.URL.String()+"&datanode", http.StatusTemporaryRedirect)
	case op == "OPEN":
		w.Write(data)
	case op == "CREATE":
		files[file], _ = io.ReadAll(q.Body)
	case op == "GETFILESTATUS":
		fmt.Fprintf(w, `{"FileStatus":{"length":%d}}`, len(data))
	case op == "DELETE":
		delete(files, file)
	case op == "RENAME":
		_, taken := files[query.Get("destination")]
		moves := exists && (!taken || query.Has("renameoptions"))
		if moves {
			files[query.Get("destination")] = data
			delete(files, file)
		}
		fmt.Fprintf(w, `{"boolean":%t}`, moves)
	case op == "LISTSTATUS":
		var statuses []map[string]string
		for name := range files {
			if path.Dir(name) == file {
				statuses = append(statuses, map[string]string{"pathSuffix": path.Base(name)})
			}
		}
		json.NewEncoder(w).Encode(map[string]any{"FileStatuses": map[string]any{"FileStatus": statuses}})
	}
}
