/* SaVersionT of 2005 has two names for each number, and leaves both free for the program's own use. */
#include <saAis.h>
#include <saCkpt.h>

int main(void)
{
	SaVersionT version = { 'B', 1, 2 };
	int major = version.major, majorVersion = version.majorVersion;
	int minor = version.minor, minorVersion = version.minorVersion;

	return !(sizeof(version) == 3 && major == 1 && majorVersion == 1 && minor == 2 && minorVersion == 2);
}
