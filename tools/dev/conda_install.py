"""conda_install.py DIRECTORY PACKAGE: installs a package of conda-forge. It runs on the distribution's Python."""

import asyncio
import sys

import rattler


async def install(directory, package):
    records = await rattler.solve(['conda-forge'], [package], virtual_packages=rattler.VirtualPackage.detect())
    await rattler.install(records, directory, show_progress=sys.stderr.isatty())


asyncio.run(install(*sys.argv[1:]))
