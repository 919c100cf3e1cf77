"""conda_install.py DIRECTORY PACKAGE...: installs packages of conda-forge. It runs on the distribution's Python."""

import asyncio
import os
import sys

import rattler


async def install(directory, *packages):
    records = await rattler.solve(['conda-forge'], packages, virtual_packages=rattler.VirtualPackage.detect())
    await rattler.install(records, directory, show_progress=sys.stderr.isatty())


asyncio.run(install(*sys.argv[1:]))
os._exit(0)  # A thread of rattler may abort the process during Python's shutdown (pyo3-async-runtimes, issue 40).
