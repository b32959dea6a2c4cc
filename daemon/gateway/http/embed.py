#!/usr/bin/python3
"""Converts the OpenAPI document to C.

usage: embed.py OUTPUT DOCUMENT
"""
import pathlib
import sys


def main(output: str, document: str) -> None:
    numbers = ",".join(map(str, pathlib.Path(document).read_bytes()))
    pathlib.Path(output).write_text(
        '#include "gateway/http/server.h"\n'
        f"static const uint8_t text[] = {{{numbers}}};\n"
        "const struct bytes http_openapi = {text, sizeof(text)};\n", encoding="ascii")


main(*sys.argv[1:])
