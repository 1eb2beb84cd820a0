package storage

import (
	"bytes"
	"cmp"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/foundation/text"
)

// maxHadoopFileBytes limits a file of Hadoop's configuration.
const maxHadoopFileBytes = 1 << 20

// hadoopConfig has the properties in the files of hadoop.conf.dir.
type hadoopConfig map[string]string

// readHadoopConfig takes a missing file for an empty one, as Hadoop does.
func readHadoopConfig(env connect.Env) (hadoopConfig, error) {
	dir := env.Config.String("hadoop.conf.dir")
	if dir == "" {
		return nil, nil
	}

	c := hadoopConfig{}
	for _, name := range []string{"core-site.xml", "hdfs-site.xml"} {
		file := filepath.Join(dir, name)
		if err := env.CheckPath(file); err != nil {
			return nil, err
		}

		if err := c.read(file); errors.Is(err, fs.ErrNotExist) {
			env.Logger.Warn("a file of Hadoop's configuration is missing", "event", "connect_file_missing", "path", file)
		} else if err != nil {
			return nil, fmt.Errorf("read %s: %w", file, err)
		}
	}

	if strings.EqualFold(c["hadoop.security.authentication"], "kerberos") {
		return nil, errors.New("hadoop.security.authentication is kerberos, and only simple authentication is available")
	}
	return c, nil
}

func (c hadoopConfig) read(file string) error {
	info, err := os.Stat(file)
	if err != nil {
		return err
	}
	if !info.Mode().IsRegular() || info.Size() > maxHadoopFileBytes {
		return errors.New("expected a regular file of at most 1 MiB")
	}

	data, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	if data, err = text.Transcode(data); err != nil {
		return err
	}

	// The values that matter are ASCII, so a comment may be in any character set.
	data = bytes.ToValidUTF8(data, []byte("?"))

	var site struct {
		Properties []struct {
			Name  string `xml:"name"`
			Value string `xml:"value"`
		} `xml:"property"`
	}
	decoder := xml.NewDecoder(bytes.NewReader(data))
	decoder.CharsetReader = func(_ string, in io.Reader) (io.Reader, error) { return in, nil }
	if err := decoder.Decode(&site); errors.Is(err, io.EOF) {
		return errors.New("the file has no <configuration>; copy it from the cluster again, or remove it")
	} else if err != nil {
		return err
	}

	for _, p := range site.Properties {
		c[strings.TrimSpace(p.Name)] = strings.TrimSpace(p.Value)
	}
	return nil
}

// resolve replaces an hdfs:// URL by the WebHDFS addresses of its name nodes, if the configuration has them.
func (c hadoopConfig) resolve(list string) string {
	u, err := url.Parse(list)
	if err != nil || u.Scheme != "hdfs" || strings.Contains(list, ",") {
		return list
	}

	scheme, key := "webhdfs", "dfs.namenode.http-address"
	if c["dfs.http.policy"] == "HTTPS_ONLY" {
		scheme, key = "swebhdfs", "dfs.namenode.https-address"
	}

	service := u.Hostname()
	var urls []string
	for node := range strings.SplitSeq(c["dfs.ha.namenodes."+service], ",") {
		suffix := "." + service + "." + strings.TrimSpace(node)
		host, port, err := net.SplitHostPort(cmp.Or(c[key+suffix], c[key+"."+service], c[key]))

		// A name node's own file may only say that it listens everywhere, or may leave the address at its default.
		rpcHost, _, _ := net.SplitHostPort(c["dfs.namenode.rpc-address"+suffix])
		if ip := net.ParseIP(host); host == "" || ip != nil && ip.IsUnspecified() {
			host = cmp.Or(rpcHost, service)
		}

		switch {
		case err == nil:
			urls = append(urls, scheme+"://"+net.JoinHostPort(host, port)+u.EscapedPath())
		case scheme == "swebhdfs":
			urls = append(urls, scheme+"://"+net.JoinHostPort(host, "9871")+u.EscapedPath())
		default:
			urls = append(urls, "hdfs://"+net.JoinHostPort(host, "8020")+u.EscapedPath())
		}
	}
	return strings.Join(urls, ",")
}
