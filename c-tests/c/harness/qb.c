/* Calls libqb but is built with only the pkg-config flags of libcpg, as corosync's cpgbench is. */
#include <corosync/cpg.h>
#include <qb/qbutil.h>

int main(void)
{
	return qb_util_nano_current_get() == 0 || cpg_finalize(0) != CS_ERR_BAD_HANDLE;
}
