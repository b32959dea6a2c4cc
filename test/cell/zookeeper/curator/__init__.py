"""Builds the Java programs of this folder below the build directory."""
from __future__ import annotations

import pathlib

from lib import java_programs

HERE = pathlib.Path(__file__).resolve().parent


def class_path() -> str:
    return java_programs.class_path(HERE)


def command(main: str) -> list[str]:
    return [*java_programs.launcher(HERE), main]
