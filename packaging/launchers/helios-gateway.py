"""PyInstaller entry point for the `helios-gateway` executable."""

import os
import sys

from helios_desktop.core.system.process import restore_library_path
from helios_desktop.service.__main__ import main

restore_library_path(os.environ)
sys.exit(main())
