# The benchmark, and its published results.

.PHONY: bench bench-check bench-docs

help-all::
	@echo
	@echo 'Published benchmark results:'
	@echo '  make bench-check   a short benchmark that fails if it cannot compare with corosync'
	@echo '  make bench-docs    regenerate the benchmark tables and plots of the manual and README from the saved results'
	@echo '                     (make bench BENCH_ARGS="--publish --vs corosync" measures them again, in over two hours)'

bench: need stage
	$(CARGO) run -q -p evensong-bench -- $(BENCH_ARGS)

bench-check: need stage
	$(CARGO) run -q -p evensong-bench -- --quick --vs corosync --require-vs

bench-docs:
	$(CARGO) run -q -p evensong-bench -- --docs
