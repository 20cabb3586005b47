# The benchmark, and its published results.

.PHONY: bench bench-check bench-publish bench-docs

help-all::
	@echo
	@echo 'Published benchmark results:'
	@echo '  make bench-check   a short benchmark that fails if it cannot compare with corosync'
	@echo '  make bench-publish measure the cases of docs/concepts/PERFORMANCE.md beside corosync; a little over two hours'
	@echo '  make bench-docs    regenerate the benchmark tables and plots of the manual and README from the saved results'

bench: need stage
	$(CARGO) run -q -p evensong-bench -- $(BENCH_ARGS)

bench-check: need stage
	$(CARGO) run -q -p evensong-bench -- --quick --vs corosync --require-vs

bench-publish: need stage
	$(CARGO) run -q -p evensong-bench -- --publish --vs corosync $(BENCH_ARGS)

bench-docs:
	$(CARGO) run -q -p evensong-bench -- --docs
