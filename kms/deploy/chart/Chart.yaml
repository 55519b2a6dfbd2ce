apiVersion: v2
name: eigenx-tee-operator
description: One operator of an eigenx-tee KMS
type: application
version: 0.12.0
appVersion: 0.12.0
