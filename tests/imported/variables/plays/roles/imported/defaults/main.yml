public_name: imported
