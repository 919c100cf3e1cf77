// Measures the work of queries without a clock, so that a test can compare it at two sizes of the catalog.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

#include "catalog/testing/fixture.h"

namespace hansa::catalog::testing {

// Returns how many instructions SQLite runs for the reads of `work`. REQUIRES: the caller holds no snapshot.
inline std::int64_t query_steps(Fixture& fixture, const std::function<void()>& work) {
  const auto steps_so_far = [&fixture] {
    std::int64_t steps = 0;
    // The counters belong to a connection, so this borrows all connections of the pool at once.
    std::vector<std::unique_ptr<meta::sqlite::ReadTransaction>> reads(meta::sqlite::DatabaseOptions().readers);
    for (auto& read : reads) {
      read = fixture.store->read().value();
      auto sum = read->connection().prepare("SELECT sum(nstep) FROM sqlite_stmt WHERE NOT busy").value();
      EXPECT_TRUE(sum.step().value());
      steps += sum.column_int(0);
    }
    return steps;
  };
  const std::int64_t before = steps_so_far();
  work();
  return steps_so_far() - before;
}

}  // namespace hansa::catalog::testing
