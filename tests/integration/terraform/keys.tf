resource "aws_kms_key" "releases" {
  key_usage                = "SIGN_VERIFY"
  customer_master_key_spec = "ECC_NIST_P384"
  multi_region             = true
}

resource "aws_kms_replica_key" "releases" {
  region          = "ap-south-1"
  primary_key_arn = aws_kms_key.releases.arn
  description     = "Size ${var.size}"
}

resource "aws_kms_external_key" "brought" {
  key_material_base64 = base64sha256("not a secret")
  enabled             = true
  multi_region        = true
  lifecycle {
    ignore_changes = [key_material_base64]
  }
}

resource "aws_kms_replica_external_key" "brought" {
  region              = "ap-south-1"
  primary_key_arn     = aws_kms_external_key.brought.arn
  key_material_base64 = base64sha256("not a secret")
  enabled             = true
  lifecycle {
    ignore_changes = [key_material_base64]
  }
}

resource "aws_kms_grant" "audit" {
  key_id            = aws_kms_key.payments.key_id
  grantee_principal = data.aws_caller_identity.me.arn
  operations        = ["Decrypt"]
  constraints {
    encryption_context_subset = { size = var.size }
  }
}
