package launcher

import "strconv"

// StoresScript installs and runs MinIO, SeaweedFS and HDFS.
const StoresScript = "interop/internal/stores"

// How clients reach MinIO and SeaweedFS.
const (
	Bucket    = "klamm"
	Region    = "us-east-1"
	AccessKey = "klamm"
	SecretKey = "klamm-test"
)

// StoreCommand returns the command that runs minio, seaweedfs, namenode or datanode, with its data in dir.
func StoreCommand(name, dir string, port int) []string {
	return []string{StoresScript, "run", name, dir, strconv.Itoa(port)}
}

// StoreProperties returns the lines with which a node uses MinIO or SeaweedFS at a URL.
func StoreProperties(endpoint string) []string {
	return []string{
		"remote.log.storage.system.enable=true",
		"rsm.config.storage.s3.bucket.name=" + Bucket,
		"rsm.config.storage.s3.region=" + Region,
		"rsm.config.storage.s3.endpoint.url=" + endpoint,
		"rsm.config.storage.aws.access.key.id=" + AccessKey,
		"rsm.config.storage.aws.secret.access.key=" + SecretKey,
	}
}
