/*
 * In the headers of openais from 2005, each version number in SaVersionT has two field names, such as `major` and
 * `majorVersion`. Both must work, and a program must still be able to use them as variable names.
 */
#include <saAis.h>
#include <saCkpt.h>

int main(void)
{
	SaVersionT version = { 'B', 1, 2 };
	int major = version.major, majorVersion = version.majorVersion;
	int minor = version.minor, minorVersion = version.minorVersion;

	return !(sizeof(version) == 3 && major == 1 && majorVersion == 1 && minor == 2 && minorVersion == 2);
}
