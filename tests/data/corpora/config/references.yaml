storage: {rootDirectory: "${env:/d}"}
http: {realm: "$${env:a} ${file:b}", port: "${env:secret}"}
cluster: {discovery: {nodes: ["a:1", "${env:b}:1"], secret: "${file:0123456789abcdef0123456789abcdef}"}}
