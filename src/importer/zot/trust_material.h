// Reads the cosign keys and notation certificates that were uploaded to zot. zot keeps them in AWS Secrets Manager if
// its cache driver is DynamoDB, and otherwise in its root directory, also when the images are in a bucket.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "aws/environment.h"
#include "base/result.h"
#include "io/disk.h"
#include "io/task.h"
#include "object_store/driver_ports.h"
#include "trust/keys.h"

namespace hansa::importer::zot {

inline constexpr std::size_t max_trust_entries = 1000;  // Files or secrets of one store.

struct TrustEntry {
  std::string location;         // A path or the name of a secret.
  Result<std::string> content;  // An error here concerns only this entry, and another attempt would not help.
};

// Returns the files of `store` below zot's root directory. Blocks.
Result<std::vector<TrustEntry>> read_trust_files(io::Disk& disk, const std::string& root, trust::Store store);

// Returns the secrets of `store`. zot takes the region and the endpoint from its cache driver. `ports` must outlive the
// task, which blocks while it reads the AWS profile files.
io::Task<Result<std::vector<TrustEntry>>> read_trust_secrets(const object_store::DriverPorts& ports,
                                                             aws::Setting region, aws::Setting endpoint,
                                                             trust::Store store);

}  // namespace hansa::importer::zot
