/* The player's output. Each line names its handle, and is indented by the depth of nested dispatch calls. */
#include "player.h"

#include <stdarg.h>

static void begin_line(const struct slot *slot, const char *format, va_list arguments)
{
	/* A player that hangs prints no more lines, and SIGALRM then ends it. */
	alarm(TIMEOUT_S);
	printf("%*s%s %u%s: ", 2 + 2 * depth(), "", slot->library->name, slot->number, slot->open ? "" : " (closed)");
	vprintf(format, arguments);
}

void note(const struct slot *slot, const char *format, ...)
{
	va_list arguments;

	va_start(arguments, format);
	begin_line(slot, format, arguments);
	va_end(arguments);
	putchar('\n');
}

bool report(const struct slot *slot, cs_error_t result, const char *format, ...)
{
	va_list arguments;

	va_start(arguments, format);
	begin_line(slot, format, arguments);
	va_end(arguments);
	printf(" -> %s\n", cs_strerror(result));
	return result == CS_OK;
}

void note_nodes(const struct slot *slot, const char *list, const uint32_t *nodes, size_t count)
{
	for (size_t i = 0; i < count; i++)
		note(slot, "%s %u", list, nodes[i]);
}

uint32_t checksum(const void *bytes, size_t length)
{
	uint32_t sum = 0;

	for (size_t i = 0; i < length; i++)
		sum = sum * 257 + ((const unsigned char *)bytes)[i];
	return sum;
}

const char *nullness(const void *pointer)
{
	return pointer ? "pointer" : "NULL";
}

void fail(const char *file, int line, const char *condition)
{
	printf("%s:%d: this does not hold: %s (errno: %m)\n", file, line, condition);
	_exit(1);
}
