"""C and C++ programs outside the checkout hold a lock with the installed headers."""
import glob
import os
import shutil
import subprocess
import tempfile

from lib import cases
from lib import cell as cells
from lib.cases import case

CMAKE = """cmake_minimum_required(VERSION 4.4)
project(user C CXX)
set(CMAKE_C_STANDARD 23)
set(CMAKE_CXX_STANDARD 26)
add_compile_options(-Wall -Wextra -Wpedantic -Werror)
find_package(PkgConfig REQUIRED)
pkg_check_modules(CHUBBY REQUIRED IMPORTED_TARGET libchubby)
link_libraries(PkgConfig::CHUBBY)
add_executable(c hold_user.c)
add_executable(cc hold_user.cc)
"""
BUILD = """flags="-Wall -Wextra -Wpedantic -Werror $(pkg-config --cflags --libs libchubby)"
cc -std=c99 -o c hold_user.c $flags
c++ -std=c++17 -fno-exceptions -fno-rtti -o cc hold_user.cc $flags
cmake -B out && cmake --build out
"""


@case
def installed():
    """with pkg-config as C99 and as C++17 without exceptions, and with CMake as C23 and C++26"""
    cases.needs("cmake")
    with tempfile.TemporaryDirectory() as room, cells.Cell(replicas=1) as c:
        subprocess.run(["meson", "install", "--quiet", "--no-rebuild", "-C", cells.BUILD,
                        "--tags", "devel,runtime", "--destdir", f"{room}/root"], check=True)
        config, = glob.glob(f"{room}/root/**/pkgconfig", recursive=True)
        env = dict(c.env, PKG_CONFIG_LIBDIR=config, PKG_CONFIG_SYSROOT_DIR=f"{room}/root",
                   LD_LIBRARY_PATH=os.path.dirname(config))
        for name in "hold_user.c", "hold_user.cc":
            shutil.copy(os.path.join(os.path.dirname(__file__), name), room)
        with open(f"{room}/CMakeLists.txt", "w", encoding="utf-8") as f:
            f.write(CMAKE)
        r = subprocess.run(["sh", "-ec", BUILD + "./c; ./cc; out/c; out/cc"], cwd=room, env=env,
                           capture_output=True, text=True, timeout=240)
        assert r.returncode == 0 and r.stdout.endswith("held\n" * 4), r.stdout + r.stderr
