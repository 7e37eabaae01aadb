/* page_size.c: preloaded, it makes LMDB create its file as on a machine whose pages have
 * $PAGE_BYTES. Other callers, such as sanitizers, need the real size. */
#include <dlfcn.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

long sysconf(int name)
{
    Dl_info caller;
    const char *bytes = getenv("PAGE_BYTES");
    if (name == _SC_PAGESIZE && bytes && dladdr(__builtin_return_address(0), &caller) &&
        strstr(caller.dli_fname, "liblmdb"))
        return strtol(bytes, NULL, 10);
    long (*real)(int) = (long (*)(int))dlsym(RTLD_NEXT, "sysconf");
    return real(name);
}
