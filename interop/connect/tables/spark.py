"""Spark, in one JVM for all checks."""
import os
import shlex
from pathlib import Path
from typing import Any

from harness import Failure, run
from pyspark.sql import SparkSession

# Spark 4.1 does not run on Java 25.
JAVA_HOME = min(Path("/usr/lib/jvm").glob("java-17-openjdk-*"))


class Spark:
    """Takes the settings and the query of a command line of spark-sql."""

    program = "Spark"

    def __init__(self, work: Path) -> None:
        self.work = work
        self.sessions: dict[tuple[str, ...], Any] = {}

        os.environ["JAVA_HOME"] = str(JAVA_HOME)
        os.environ["SPARK_LOCAL_IP"] = "127.0.0.1"
        settings = {
            "spark.driver.extraClassPath": os.environ["SPARK_JARS"],
            "spark.driver.extraJavaOptions": "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC",
            "spark.driver.memory": "2g",
            "spark.log.level": "FATAL",
            "spark.sql.extensions": "org.apache.iceberg.spark.extensions.IcebergSparkSessionExtensions",
            "spark.sql.session.timeZone": "UTC",
            "spark.sql.shuffle.partitions": "1",
            "spark.sql.warehouse.dir": str(work / "spark"),
            "spark.ui.enabled": "false",
            "spark.ui.showConsoleProgress": "false",
        }
        self.root = SparkSession.builder.master("local[1]").config(map=settings).getOrCreate()

    def read(self, lines: str, condition: str) -> Any:
        [query] = options(lines, "-e")
        return self.sql(lines, f"{query} WHERE {condition}" if condition else query)

    def trust(self, authority: str) -> None:
        store = str(self.work / "spark-trust.p12")
        run("keytool", "-importcert", "-noprompt", "-file", authority, "-keystore", store, "-storepass", "changeit")

        jvm = self.root.sparkContext._jvm
        jvm.System.setProperty("javax.net.ssl.trustStore", store)
        jvm.System.setProperty("javax.net.ssl.trustStorePassword", "changeit")

        # The default context has read those properties at its first use.
        context = jvm.javax.net.ssl.SSLContext.getInstance("TLS")
        context.init(None, None, None)
        jvm.javax.net.ssl.SSLContext.setDefault(context)

    def sql(self, lines: str, statement: str) -> Any:
        """Runs a statement in the catalog of a command line, and returns an Arrow table."""
        for package in options(lines, "--packages")[0].split(","):
            _, name, version = package.split(":")
            if not Path(os.environ["SPARK_JARS"]).with_name(f"{name}-{version}.jar").exists():
                raise Failure(f"the command line names {package}, which is not the tested one")

        settings = options(lines, "--conf")
        if settings not in self.sessions:
            self.sessions[settings] = self.root.newSession()

            # Each spark-sql would begin with an empty cache.
            for setting in *settings, "spark.sql.catalog.lake.cache-enabled=false":
                self.sessions[settings].conf.set(*setting.split("=", 1))

        # Iceberg's procedures use the active session.
        session = self.sessions[settings]
        self.root.sparkContext._jvm.org.apache.spark.sql.SparkSession.setActiveSession(session._jsparkSession)
        return session.sql(statement).toArrow()

    def close(self) -> None:
        """Stops Spark."""
        self.root.stop()


def options(lines: str, name: str) -> tuple[str, ...]:
    """Returns the values of an option."""
    words = shlex.split(lines.replace("\\\n", ""))
    return tuple(words[i + 1] for i, word in enumerate(words) if word == name)
