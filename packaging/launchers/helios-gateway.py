"""The script that PyInstaller turns into the program `helios-gateway`."""

import sys

from helios_gateway.__main__ import main

sys.exit(main())
