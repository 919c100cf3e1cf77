#include "extensions/backup/storage.h"

#include <utility>

#include "base/io/byte_source.h"

namespace hansa::backup {

io::Task<Result<void>> put_text(Storage& storage, std::string key, std::string text) {
  io::MemorySource content(as_bytes(text));
  co_return co_await storage.put(std::move(key), content, text.size());
}

io::Task<Result<std::string>> read_text(Storage& storage, std::string key, std::size_t limit) {
  HANSA_CO_TRY(Stream content, co_await storage.get(std::move(key)));
  co_return co_await io::read_to_end(std::move(content), limit);
}

}  // namespace hansa::backup
