// Tests for the minimisation of failing runs, and of the option --busy.
#include "sim/seed_run.h"

#include <gtest/gtest.h>

namespace hansa::sim::seed_run_test {
namespace {

TEST(SeedRunTest, MinimiseRemovesWhatTheFailureDoesNotNeed) {
  const Fails fails = [](const SeedRun& run) {
    const bool enough = (run.members == 0 || run.members >= 2) && (run.operations == 0 || run.operations >= 5);
    return enough && !run.without.contains("network") && !run.without.contains("corruption");
  };
  const SeedRun smaller = minimise({.workload = Workload::cluster, .seed = 42, .without = {}}, fails);
  EXPECT_EQ(command_of(smaller),
            "./dev sim --cluster --seeds 1 --from 42 --members 2 --clients 1 --operations 5 --without bucket "
            "--without churn "
            "--without clones --without crashes --without disks --without etcd --without leases "
            "--without links --without restores --without versions --trace");
}

TEST(SeedRunTest, MinimiseKeepsARunThatCannotBeReduced) {
  const SeedRun run{.workload = Workload::node, .seed = 7, .without = {}};
  const Fails fails = [&](const SeedRun& one) { return command_of(one) == command_of(run); };
  EXPECT_EQ(command_of(minimise(run, fails)), command_of(run));
}

TEST(SeedRunTest, BusyWritersBreakNoPromise) {
  for (const Workload workload : {Workload::cluster, Workload::oracle, Workload::bucket}) {
    const SeedRun run{.workload = workload, .seed = 1, .operations = 5, .without = {}, .busy = true};
    EXPECT_EQ(run_seed(run, false).violations, std::vector<std::string>()) << command_of(run);
  }
}

}  // namespace
}  // namespace hansa::sim::seed_run_test
