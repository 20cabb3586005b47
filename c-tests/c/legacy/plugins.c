/*
 * plugins [-g] FILE...
 *
 * Loads plug-ins that are linked with different historical versions of one library, and then runs each of them twice.
 * With -g they are loaded with RTLD_GLOBAL, so their symbols are visible to the plug-ins loaded later.
 */
#include <dlfcn.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

int main(int argc, char **argv)
{
	const char *(*run[16])(void);
	int global = argc > 1 && !strcmp(argv[1], "-g"), count = 0;

	alarm(110);
	for (int i = 1 + global; i < argc && count < 16; i++, count++) {
		void *plugin = dlopen(argv[i], RTLD_NOW | (global ? RTLD_GLOBAL : RTLD_LOCAL));

		run[count] = plugin ? (const char *(*)(void))dlsym(plugin, "plugin_run") : NULL;
		if (!run[count]) {
			fprintf(stderr, "%s\n", dlerror());
			return 1;
		}
	}
	for (int turn = 0; turn < 2; turn++)
		for (int i = 0; i < count; i++)
			printf("%s\n", run[i]());
	return 0;
}
