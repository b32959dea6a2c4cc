# Loads the symbols of a chubbyd that runs with the archive's own loader, which gdb takes for the
# program. Run gdb in the archive's top directory:
#
#   gdb lib/chubby/ld.so -p PID -x share/chubby/bundled-loader.gdb
#   gdb lib/chubby/ld.so -c CORE -x share/chubby/bundled-loader.gdb

# This is _r_debug.r_map->l_addr, the address at which the loader has mapped chubbyd.
set $chubbyd = *((unsigned long **) &_r_debug)[1]
with confirm off -- add-symbol-file lib/chubby/chubbyd -o $chubbyd
