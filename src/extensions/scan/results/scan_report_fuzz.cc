// Checks that any output of trivy and any stored report is either rejected or the same after it was stored.
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "base/assert.h"
#include "extensions/scan/results/report.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace hansa::scan;
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  for (const auto& report : {parse_trivy_report(input), decode_report(input)}) {
    if (!report) continue;
    const auto copy = decode_report(encode_report(*report));
    HANSA_ASSERT(copy && *copy == *report, "storing a report must lose nothing");
    HANSA_ASSERT(count_findings(*report).total() == report->findings.size(), "each finding must be counted once");
  }
  return 0;
}
