/*
 * Tests cmap values of all types: setting and reading them, wrong types and lengths, increment and decrement, and the
 * size limits.
 */
#include "maps.h"

static cmap_handle_t map;

static void numbers(void)
{
	int8_t i8 = 0;
	uint8_t u8 = 0;
	int16_t i16 = 0;
	uint16_t u16 = 0;
	int32_t i32 = 0;
	uint32_t u32 = 0;
	int64_t i64 = 0;
	uint64_t u64 = 0;
	float f = 0;
	double d = 0;
	char *text = NULL;

	section("typed setters and getters");
	SHOW(cmap_set_int8(map, "tests.i8", INT8_MIN));
	SHOW(cmap_set_uint8(map, "tests.u8", UINT8_MAX));
	SHOW(cmap_set_int16(map, "tests.i16", INT16_MIN));
	SHOW(cmap_set_uint16(map, "tests.u16", UINT16_MAX));
	SHOW(cmap_set_int32(map, "tests.i32", INT32_MIN));
	SHOW(cmap_set_uint32(map, "tests.u32", UINT32_MAX));
	SHOW(cmap_set_int64(map, "tests.i64", INT64_MIN));
	SHOW(cmap_set_uint64(map, "tests.u64", UINT64_MAX));
	SHOW(cmap_set_float(map, "tests.float", 1.5f));
	SHOW(cmap_set_double(map, "tests.double", -0.1));
	SHOW(cmap_set_string(map, "tests.text", "a text"));
	SHOW(cmap_get_int8(map, "tests.i8", &i8));
	SHOW(cmap_get_uint8(map, "tests.u8", &u8));
	SHOW(cmap_get_int16(map, "tests.i16", &i16));
	SHOW(cmap_get_uint16(map, "tests.u16", &u16));
	SHOW(cmap_get_int32(map, "tests.i32", &i32));
	SHOW(cmap_get_uint32(map, "tests.u32", &u32));
	SHOW(cmap_get_int64(map, "tests.i64", &i64));
	SHOW(cmap_get_uint64(map, "tests.u64", &u64));
	SHOW(cmap_get_float(map, "tests.float", &f));
	SHOW(cmap_get_double(map, "tests.double", &d));
	SHOW(cmap_get_string(map, "tests.text", &text));
	printf("%d %u %d %u %d %u %lld %llu %g %g %s\n", i8, u8, i16, u16, i32, u32, (long long)i64,
	       (unsigned long long)u64, (double)f, d, text);
	free(text);

	section("type mismatch and missing key");
	u64 = 77;
	text = NULL;
	SHOW(cmap_get_uint8(map, "tests.i8", &u8));
	SHOW(cmap_get_uint64(map, "tests.u32", &u64));
	SHOW(cmap_get_uint32(map, "tests.text", &u32));
	SHOW(cmap_get_float(map, "tests.double", &f));
	SHOW(cmap_get_string(map, "tests.u32", &text));
	SHOW(cmap_get_string(map, "tests.nothing", &text));
	SHOW(cmap_get_uint32(map, "tests.nothing", &u32));
	printf("%llu %s\n", (unsigned long long)u64, text ? "text" : "null");
	SHOW(cmap_set_uint32(map, "tests.i8", 5));
	show_key(map, "tests.i8");
}

static void lengths(void)
{
	char buffer[64];
	cmap_value_types_t type = 0;
	size_t len;

	section("cmap_get with NULL outputs and short buffers");
	len = 77;
	SHOW(cmap_get(map, "tests.text", NULL, &len, &type));
	printf("%zu %s\n", len, type_name((int)type));
	SHOW(cmap_get(map, "tests.text", NULL, NULL, NULL));
	SHOW(cmap_get(map, "tests.text", buffer, NULL, &type));
	for (len = 6; len <= 8; len++) {
		size_t room = len;
		memset(buffer, 'x', sizeof(buffer));
		SAY("buffer of 6, 7, 8 bytes", cmap_get(map, "tests.text", buffer, &room, NULL));
		printf("%zu %.8s\n", room, buffer);
	}
	len = 0;
	SHOW(cmap_get(map, "tests.text", buffer, &len, &type));
	printf("%zu\n", len);
	len = 77;
	SHOW(cmap_get(map, "tests.nothing", NULL, &len, &type));
	printf("%zu\n", len);

	section("cmap_set with an invalid length or type");
	SHOW(cmap_set(map, "tests.odd", buffer, 3, CMAP_VALUETYPE_UINT32));
	SHOW(cmap_set(map, "tests.odd", buffer, 5, CMAP_VALUETYPE_UINT32));
	SHOW(cmap_set(map, "tests.odd", buffer, 0, CMAP_VALUETYPE_UINT8));
	SHOW(cmap_set(map, "tests.odd", buffer, 4, CMAP_VALUETYPE_DOUBLE));
	SHOW(cmap_set(map, "tests.odd", buffer, 4, 13));
	SHOW(cmap_set(map, "tests.odd", buffer, 4, 0));
	SHOW(cmap_set(map, "tests.odd", buffer, 4, (cmap_value_types_t)-1));
	show_key(map, "tests.odd");
}

static void texts(void)
{
	char *text = NULL;

	section("string values");
	SHOW(cmap_set(map, "tests.text", "longer than that", 6, CMAP_VALUETYPE_STRING));
	show_key(map, "tests.text");
	SHOW(cmap_set(map, "tests.text", "with its end", 13, CMAP_VALUETYPE_STRING));
	show_key(map, "tests.text");
	SHOW(cmap_set(map, "tests.text", "an\0end", 6, CMAP_VALUETYPE_STRING));
	show_key(map, "tests.text");
	SHOW(cmap_set(map, "tests.text", "", 0, CMAP_VALUETYPE_STRING));
	show_key(map, "tests.text");
	SHOW(cmap_set(map, "tests.text", "", 1, CMAP_VALUETYPE_STRING));
	show_key(map, "tests.text");
	SHOW(cmap_get_string(map, "tests.text", &text));
	printf("%zu\n", text ? strlen(text) : 77);
	free(text);
	SHOW(cmap_set_string(map, "tests.text", "\xc3\xa4 \xff\x01"));
	SHOW(cmap_get_string(map, "tests.text", &text));
	printf("%s\n", text && memcmp(text, "\xc3\xa4 \xff\x01", 6) == 0 ? "any bytes" : "changed");
	free(text);

	section("binary values");
	SHOW(cmap_set(map, "tests.bytes", "\0\1\2\3", 4, CMAP_VALUETYPE_BINARY));
	show_key(map, "tests.bytes");
	SHOW(cmap_set(map, "tests.bytes", "", 0, CMAP_VALUETYPE_BINARY));
	show_key(map, "tests.bytes");
	SHOW(cmap_get_string(map, "tests.bytes", &text));
}

static void counting(void)
{
	static const char *const keys[] = {"tests.i8",	"tests.u8",    "tests.i16", "tests.u16",   "tests.i32",
					   "tests.u32", "tests.i64",   "tests.u64", "tests.float", "tests.double",
					   "tests.text", "tests.bytes", "tests.nothing"};
	unsigned int i;

	section("cmap_inc and cmap_dec");
	cmap_set_int8(map, "tests.i8", INT8_MAX);
	for (i = 0; i < sizeof(keys) / sizeof(keys[0]); i++) {
		SAY("up", cmap_inc(map, keys[i]));
		show_key(map, keys[i]);
		SAY("down", cmap_dec(map, keys[i]));
		SAY("down", cmap_dec(map, keys[i]));
		show_key(map, keys[i]);
	}
}

static void limits(void)
{
	static char big[2 * 1024 * 1024];
	static const size_t sizes[] = {16383, 16384, 16385, 65536, 1024 * 1024, 2 * 1024 * 1024};
	unsigned int i;

	section("value size limit");
	fill(big, sizeof(big), 1);
	for (i = 0; i < sizeof(sizes) / sizeof(sizes[0]); i++) {
		printf("%zu ", sizes[i]);
		SAY("bytes", cmap_set(map, "tests.long", big, sizes[i], CMAP_VALUETYPE_BINARY));
		show_key(map, "tests.long");
	}
	memset(big, 'x', sizeof(big));
	for (i = 0; i < 3; i++) {
		big[sizes[i]] = 0;
		printf("%zu ", sizes[i]);
		SAY("characters", cmap_set_string(map, "tests.long", big));
		show_key(map, "tests.long");
		big[sizes[i]] = 'x';
	}
}

int main(void)
{
	static const char *const keys[] = {"i8",  "u8",	   "i16",    "u16",  "i32",   "u32", "i64",
					   "u64", "float", "double", "text", "bytes", "long"};
	char key[32];
	unsigned int i;

	begin();
	map = map_handle(CMAP_MAP_ICMAP);
	numbers();
	lengths();
	texts();
	counting();
	limits();
	section("cmap_delete");
	for (i = 0; i < sizeof(keys) / sizeof(keys[0]); i++) {
		snprintf(key, sizeof(key), "tests.%s", keys[i]);
		SAY(key, cmap_delete(map, key));
	}
	SHOW(cmap_delete(map, "tests.i8"));
	SHOW(cmap_finalize(map));
	return 0;
}
