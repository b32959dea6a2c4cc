"""Replaces the earlier release's test/lib/java.py, which would build that release's library."""
import os


def command(main: str, **_: str) -> list[str]:
    return ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:-UsePerfData",
            "-cp", os.environ["COMPAT_CLASS_PATH"], main]
