"""The object stores, and the flags of klamm table create for them."""
from functools import partial
from pathlib import Path
from urllib.error import HTTPError
from urllib.request import urlopen

from devnode import STORE
from harness import Failure, Server

ENDPOINT = f"http://127.0.0.1:{STORE}"

MINIO_FLAGS = [
    "--warehouse=s3://klamm/tables", f"-ciceberg.catalog.s3.endpoint={ENDPOINT}", "-ciceberg.catalog.client.region=us-east-1",
]

AZURITE_KEY = "a2xhbW0tdGVzdA=="
AZURITE = f"DefaultEndpointsProtocol=http;AccountName=klamm;AccountKey={AZURITE_KEY};BlobEndpoint={ENDPOINT}/klamm"
AZURITE_FLAGS = [
    "--warehouse=abfs://lake@klamm.dfs.core.windows.net/tables", f"-ciceberg.catalog.adls.connection-string.klamm={AZURITE}",
]
AZURITE_PROPERTIES = {"adls.connection-string": AZURITE, "py-io-impl": "pyiceberg.io.fsspec.FsspecFileIO"}


def answers(url: str, status: int = 200) -> None:
    """Raises a Failure unless a GET has this status."""
    try:
        with urlopen(url) as response:
            got = response.status
    except HTTPError as error:
        got = error.code
    except OSError as error:
        raise Failure(f"{url}: {error}") from error

    if got != status:
        raise Failure(f"{url} has the status {got}")


def start_store(work: Path, name: str, path: str, status: int) -> Server:
    """Returns once a path has this status."""
    args = ["interop/internal/stores", "run", name, f"{work}/{name}", str(STORE)]
    store = Server(work / f"{name}.log", args, partial(answers, ENDPOINT + path, status))
    store.start()
    return store


def start_minio(work: Path) -> Server:
    """It has its bucket from the start."""
    return start_store(work, "minio", "/minio/health/cluster", 200)


def start_azurite(work: Path) -> Server:
    """Also creates the container."""
    from azure.storage.blob import BlobServiceClient  # the short form lacks it

    store = start_store(work, "azurite", "/", 400)
    BlobServiceClient.from_connection_string(AZURITE).create_container("lake")
    return store
