/* Like corosync's cpgbench, calls libqb without asking pkg-config for it. */
#include <corosync/cpg.h>
#include <qb/qbutil.h>

int main(void)
{
	return qb_util_nano_current_get() == 0 || cpg_finalize(0) != CS_ERR_BAD_HANDLE;
}
