/* Helpers for the cmap test programs: they print values and tracker notifications, and open handles. */
#ifndef MAPS_H
#define MAPS_H

#include "observe.h"
#include <corosync/cmap.h>

UNUSED static const char *type_name(int type)
{
	static const char *const names[] = {"none", "i8",  "u8",    "i16",    "u16",  "i32",   "u32",
					    "i64",  "u64", "float", "double", "text", "binary"};
	static char other[16];

	if (type >= 0 && type < (int)(sizeof(names) / sizeof(names[0])))
		return names[type];
	snprintf(other, sizeof(other), "type %d", type);
	return other;
}

/* Reads a number from memory that may be unaligned. */
#define READ(type, data) ({ type value_; memcpy(&value_, data, sizeof(value_)); value_; })

UNUSED static void print_value(int type, size_t len, const void *data)
{
	const unsigned char *bytes = data;

	printf("%s(%zu)", type_name(type), len);
	if (len == 0 || data == NULL)
		return;
	putchar(' ');
	switch (type) {
	case CMAP_VALUETYPE_INT8: printf("%d", READ(int8_t, data)); break;
	case CMAP_VALUETYPE_UINT8: printf("%u", READ(uint8_t, data)); break;
	case CMAP_VALUETYPE_INT16: printf("%d", READ(int16_t, data)); break;
	case CMAP_VALUETYPE_UINT16: printf("%u", READ(uint16_t, data)); break;
	case CMAP_VALUETYPE_INT32: printf("%d", READ(int32_t, data)); break;
	case CMAP_VALUETYPE_UINT32: printf("%u", READ(uint32_t, data)); break;
	case CMAP_VALUETYPE_INT64: printf("%lld", (long long)READ(int64_t, data)); break;
	case CMAP_VALUETYPE_UINT64: printf("%llu", (unsigned long long)READ(uint64_t, data)); break;
	case CMAP_VALUETYPE_FLOAT: printf("%g", (double)READ(float, data)); break;
	case CMAP_VALUETYPE_DOUBLE: printf("%g", READ(double, data)); break;
	case CMAP_VALUETYPE_STRING:
		if (len <= 40 && is_text(data, len - 1))
			printf("\"%s\"", (const char *)data);
		else
			printf("sum %08x", checksum(data, len));
		break;
	default:
		if (len <= 8) {
			for (size_t i = 0; i < len; i++)
				printf("%02x", bytes[i]);
		} else {
			printf("sum %08x", checksum(data, len));
		}
	}
}

/* Prints the current value of a key. */
UNUSED static void show_key(cmap_handle_t handle, const char *key)
{
	static char buffer[32 * 1024];
	size_t len = sizeof(buffer);
	cmap_value_types_t type = 0;
	cs_error_t error = cmap_get(handle, key, buffer, &len, &type);

	printf("  %s = ", key);
	if (error == CS_OK)
		print_value((int)type, len, buffer);
	else
		printf("%s", code(error));
	putchar('\n');
}

/* Opens a handle for a map, retrying on CS_ERR_TRY_AGAIN. */
UNUSED static cmap_handle_t map_handle(cmap_map_t map)
{
	cmap_handle_t handle = 0;
	cs_error_t error;

	while ((error = cmap_initialize_map(&handle, map)) == CS_ERR_TRY_AGAIN)
		usleep(1000);
	if (error != CS_OK)
		printf("no handle: %s\n", code(error));
	return handle;
}

static int notices;

/* A tracker callback that prints the notification. Its user data is the name to print for the tracker. */
UNUSED static void on_notice(cmap_handle_t handle, cmap_track_handle_t track, int32_t event, const char *key,
			     struct cmap_notify_value new_value, struct cmap_notify_value old_value, void *name)
{
	(void)handle;
	(void)track;
	notices++;
	printf("  %s: event %d on %s, old ", (const char *)name, event, key);
	print_value((int)old_value.type, old_value.len, old_value.data);
	printf(", new ");
	print_value((int)new_value.type, new_value.len, new_value.data);
	putchar('\n');
}

/* Whether the handle's descriptor becomes readable within `ms` milliseconds. */
UNUSED static int map_readable(cmap_handle_t handle, int ms)
{
	struct pollfd entry = {-1, POLLIN, 0};

	cmap_fd_get(handle, &entry.fd);
	return poll(&entry, 1, ms) == 1 && (entry.revents & POLLIN);
}

#endif
