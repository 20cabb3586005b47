/* Shows whether a debugging tool can run a program on this host. */
int main(void)
{
	return 0;
}
