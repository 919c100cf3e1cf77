// Reads one of the DynamoDB tables in which zot keeps its metadata. Their hash key is the string `TableKey`.
#pragma once

#include <memory>
#include <string>

#include "extensions/migrate/zot/record_source.h"
#include "store/meta/dynamodb/client.h"

namespace hansa::importer::zot {

// Returns the key and the attribute `attribute` of each item that has one. A binary attribute is returned as it is, and
// a map as plain JSON. The source fails with the errors of the client. It needs the permission dynamodb:Scan.
std::unique_ptr<RecordSource> dynamodb_table(std::unique_ptr<meta::dynamodb::Client> client, std::string table,
                                             std::string attribute);

}  // namespace hansa::importer::zot
