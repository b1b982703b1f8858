"""Nodes whose clocks a scenario sets."""

import datetime
import pathlib
import shutil
import struct
import subprocess
import time

import botocore.auth
import pytest


def library(directory, name="clock"):
    """Compiles a library to preload; by default, the one that makes the clock wrong."""
    compiler = shutil.which("cc")
    if not compiler:
        pytest.skip("there is no C compiler")
    source, made = pathlib.Path(__file__).with_name(f"{name}.c"), directory / f"{name}.so"
    subprocess.run([compiler, "-shared", "-fPIC", "-o", made, source], check=True)
    return made


class Clocks:
    """The clocks of nodes, by the numbers that these are started with."""

    def __init__(self, library, directory):
        self.library, self.directory = library, pathlib.Path(directory)

    def file(self, number):
        return self.directory / f"clock{number}"

    def set(self, number, ahead):
        """From now on the node's clock is so many seconds ahead of the right one."""
        with open(self.file(number), "r+b" if self.file(number).exists() else "wb") as file:
            file.write(struct.pack("=q", ahead))

    def place(self, number, ahead=0):
        self.set(number, ahead)
        return {
            "environment": {"LD_PRELOAD": str(self.library), "CLOCK_FILE": str(self.file(number))}
        }


class Time:
    """The time that it is for most nodes and for those who sign requests."""

    def __init__(self, monkeypatch):
        self.ahead = 0
        monkeypatch.setattr(
            botocore.auth,
            "get_current_datetime",
            lambda remove_tzinfo=True: self.now().replace(
                tzinfo=None if remove_tzinfo else datetime.UTC
            ),
        )

    def now(self):
        return datetime.datetime.fromtimestamp(time.time() + self.ahead, datetime.UTC)

    def go_before_midnight(self, seconds):
        """From now on it is so many seconds before the next midnight."""
        now = datetime.datetime.now(datetime.UTC)
        midnight = datetime.datetime.combine(now.date(), datetime.time(), datetime.UTC)
        self.ahead = int((midnight + datetime.timedelta(days=1) - now).total_seconds()) - seconds
