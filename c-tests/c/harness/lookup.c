/* Calls cs_strerror through each library on the command line, as a binding such as Python's ctypes does. */
#include <dlfcn.h>
#include <stdio.h>

enum { TRY_AGAIN = 6 };

int main(int argc, char **argv)
{
	for (int i = 1; i < argc; i++) {
		void *library = dlopen(argv[i], RTLD_NOW | RTLD_LOCAL);
		const char *(*name)(int) = library ? dlsym(library, "cs_strerror") : NULL;

		puts(name ? name(TRY_AGAIN) : dlerror());
	}
	return 0;
}
