// Checks that the reader of bbolt files ends on any input, and returns no more bytes than the file has.
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "base/assert.h"
#include "extensions/migrate/zot/bolt_file.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace hansa;
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  const auto read = [input](std::uint64_t offset, Bytes out) -> Result<std::size_t> {
    return offset < input.size() ? input.copy(reinterpret_cast<char*>(out.data()), out.size(), offset) : 0;
  };
  for (const char* bucket : {"RepoMeta", "UserData"}) {
    const auto next = importer::zot::bolt_records({size, read}, bucket);
    std::size_t returned = 0;
    for (auto records = next(); records && !records->empty(); records = next()) {
      for (const auto& record : *records) returned += record.key.size() + record.value.size();
    }
    HANSA_ASSERT(returned <= size, "a small file must not expand");
  }
  return 0;
}
