// Checks that any record in one of zot's databases is either rejected or decoded to values that can be stored.
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "base/assert.h"
#include "extensions/migrate/zot/repo_meta.h"
#include "extensions/migrate/zot/user_data.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace hansa;
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  static_cast<void>(importer::zot::decode_download_counts(input));
  if (const auto user = importer::zot::decode_user_data(input)) {
    for (const accounts::ApiKeyRecord& key : user->api_keys) {
      HANSA_ASSERT(key.label.size() <= accounts::max_label_bytes, "a label must fit its record");
      HANSA_ASSERT(key.zot_scopes.empty() || !key.scopes.empty(), "unknown scopes must not give all rights");
    }
  }
  return 0;
}
